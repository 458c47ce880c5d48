package sqlstore

import (
	"context"

	"github.com/jackc/pgx/v5/pgxpool"

	"likewise/storage/sqldb"
)

// WriteSetting returns the value of a setting in a session of the write pool.
func WriteSetting(ctx context.Context, s *Store, name string) (value string, err error) {
	return value, s.Writes.QueryRow(ctx, "SELECT current_setting($1)", name).Scan(&value)
}

// Connections returns the maximum number of connections that a Store opens.
func Connections(s *Store) int {
	sum := 0
	for _, pool := range []*pgxpool.Pool{s.Writes, s.Reads, s.Stale, s.Admin, s.Sweeps, s.HeartbeatPool, s.Probes} {
		if pool != nil {
			sum += int(pool.Config().MaxConns)
		}
	}
	return sum
}

// KeepCold disables hot-video detection, so every video is counted in its cold slot. It must
// be called before the Store is used.
func KeepCold(s *Store) {
	s.runner.KeepCold()
}

// Statements returns the text of every statement by the name of its file.
func Statements() (map[string]string, error) {
	texts, err := sqldb.Scope{Dialect: sqldb.PostgreSQL.Traits()}.Statements()
	named := make(map[string]string, len(texts))
	for name, text := range texts {
		named[string(name)] = text
	}
	return named, err
}

func WriteSettings() map[string]string { return sqldb.PostgreSQL.Traits().Settings(sqldb.PoolWrite) }
func ReadSettings() map[string]string  { return sqldb.PostgreSQL.Traits().Settings(sqldb.PoolRead) }

// UnboundedSQL returns the SQL that begins a transaction in which table scans are allowed.
func UnboundedSQL() string { return sqldb.PostgreSQL.Traits().Unbounded }
