package sqlstore

import (
	"github.com/jackc/pgx/v5/pgxpool"

	"likewise/storage/sqldb"
)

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

// WithDefaults replaces the zero fields of a Config with their defaults.
func WithDefaults(c Config) Config { return c.withDefaults() }
