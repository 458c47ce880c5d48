package storage

import (
	"context"
	"math"

	"github.com/jackc/pgx/v5/pgxpool"
)

// WriteSetting returns the value of a setting in a session of the write pool.
func WriteSetting(ctx context.Context, s *Store, name string) (value string, err error) {
	return value, s.writes.QueryRow(ctx, "SELECT current_setting($1)", name).Scan(&value)
}

// Connections returns the maximum number of connections that a Store opens.
func Connections(s *Store) int {
	sum := 0
	for _, pool := range []*pgxpool.Pool{s.writes, s.reads, s.stale, s.admin, s.sweeps, s.heartbeatPool, s.probes} {
		if pool != nil {
			sum += int(pool.Config().MaxConns)
		}
	}
	return sum
}

// KeepCold disables hot-video detection, so every video is counted in its cold slot. It must
// be called before the Store is used.
func KeepCold(s *Store) {
	if a, ok := s.committer.tx.(*txnRunner); ok {
		a.detector.threshold = math.Inf(1)
	}
}

// Statements returns the text of every statement by the name of its file.
func Statements() (map[string]string, error) {
	texts, err := scope{dialect: postgreSQL()}.statements()
	named := make(map[string]string, len(texts))
	for name, text := range texts {
		named[string(name)] = text
	}
	return named, err
}

func WriteSettings() map[string]string { return postgreSQL().settings(roleWrite) }
func ReadSettings() map[string]string  { return postgreSQL().settings(roleRead) }

// UnboundedSQL returns the SQL that begins a transaction in which table scans are allowed.
func UnboundedSQL() string { return postgreSQL().unbounded }
