package sqlstore

import (
	"context"

	"github.com/jackc/pgx/v5/pgxpool"

	"likewise/storage/sqldb"
)

// Connections returns the maximum number of connections that a Store opens.
func Connections(s *Store) int {
	sum := 0
	for _, pool := range []*pgxpool.Pool{s.DB.Writes, s.DB.Reads, s.DB.FollowerPool, s.DB.Admin, s.DB.HeartbeatPool, s.DB.Probes} {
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

// AfterSharedRead calls hook after each shared read statement has run on the database, before its callers get their
// rows. users has the user of each of the statement's keys. It must be called before the Store is used.
func AfterSharedRead(s *Store, hook func(ctx context.Context, users []string)) {
	s.queueFor(nil).query = func(ctx context.Context, keys reactionKeys) ([]reactionRow, error) {
		rows, err := s.queryReactions(ctx, keys)
		hook(ctx, keys.users)
		return rows, err
	}
}

// SharedReadCallers returns the number of callers that wait for the newest shared read statement.
func SharedReadCallers(s *Store) int {
	q := s.queueFor(nil)
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.newest.callers
}

// NewestSharedRead identifies the newest shared read statement.
func NewestSharedRead(s *Store) any {
	q := s.queueFor(nil)
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.newest
}
