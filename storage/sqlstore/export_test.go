package sqlstore

import (
	"context"

	"likewise/storage/internal/pgsession"
)

// Connections returns the maximum number of connections that a Store opens.
func Connections(s *Store) int {
	sum := 0
	for _, pool := range []*pgsession.Pool{s.DB.Writes, s.DB.Reads, s.DB.FollowerPool, s.DB.Admin, s.DB.HeartbeatPool, s.DB.Probes} {
		if pool != nil {
			sum += int(pool.Config().MaxConns)
		}
	}
	return sum
}

// KeepCold stops the Store from spreading a busy video's counts over more counter shards. Call KeepCold before using
// the Store.
func KeepCold(s *Store) {
	s.runner.KeepCold()
}

// WithDefaults replaces the zero fields of a Config with their defaults.
func WithDefaults(c Config) Config { return c.withDefaults() }

// AfterSharedRead calls hook after each query that reads reactions for a batch of callers, before the callers get their
// rows. users holds the user id of each requested reaction. Call AfterSharedRead before using the Store.
func AfterSharedRead(s *Store, hook func(ctx context.Context, users []string)) {
	s.queueFor(nil).query = func(ctx context.Context, keys reactionKeys) ([]reactionRow, error) {
		rows, err := s.queryReactions(ctx, keys)
		hook(ctx, keys.users)
		return rows, err
	}
}

// SharedReadCallers returns the number of callers in the newest batch of reaction reads.
func SharedReadCallers(s *Store) int {
	q := s.queueFor(nil)
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.newest.callers
}

// NewestSharedRead returns the newest batch of reaction reads. Tests compare two results to detect a new batch.
func NewestSharedRead(s *Store) any {
	q := s.queueFor(nil)
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.newest
}
