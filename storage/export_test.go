package storage

import (
	"context"
	"math"

	"github.com/jackc/pgx/v5/pgxpool"
)

// WriteSetting is a setting of a session in which writes commit.
func WriteSetting(ctx context.Context, s *Store, name string) (value string, err error) {
	return value, s.writes.QueryRow(ctx, "SELECT current_setting($1)", name).Scan(&value)
}

// Connections is how many a Store can have open at once.
func Connections(s *Store) int {
	sum := 0
	for _, pool := range []*pgxpool.Pool{s.writes, s.reads, s.stale, s.admin, s.sweeps, s.pulse, s.probes} {
		if pool != nil {
			sum += int(pool.Config().MaxConns)
		}
	}
	return sum
}

// KeepCold makes no video hot: all are counted in their cold slots. It must be
// called before the Store is used.
func KeepCold(s *Store) {
	if a, ok := s.committer.tx.(*attempter); ok {
		a.heat.hotFrom = math.Inf(1)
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

// UnboundedSQL begins a transaction that may scan.
func UnboundedSQL() string { return postgreSQL().unbounded }
