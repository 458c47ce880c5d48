package sqlstore

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"likewise/storage"
	"likewise/storage/guard"
	"likewise/storage/internal/txn"
	"likewise/storage/sqldb"
)

// maxCommitDelay bounds the time from the start of a write's transaction to its commit.
const maxCommitDelay = 10 * time.Second

// GetWithCounts reads a user's reactions, in the order of the page's keys. It also returns counts for each video whose
// cached counts may disagree with the reaction. Reading these counts takes a second round trip.
//
// The cached counts may be too old if the user has just reacted. They may be too new if the reaction comes from the
// follower, and the follower lacks one of their writes: that write may be the user's.
func (s *Store) GetWithCounts(ctx context.Context, page storage.Page) ([]storage.Own, error) {
	ctx, cancel := s.DB.ReadContext(ctx)
	defer cancel()

	req := readRequest{user: page.User, keys: page.Keys}
	rows, source, err := s.readNearest(ctx, req, reactionsAfter(page), s.followerReactions, s.queueFor(page.Keys))
	if err != nil {
		return nil, fmt.Errorf("read reactions to %d videos: %w", len(page.Keys), s.DB.ReadError(err))
	}

	own := make([]storage.Own, len(rows))
	var recent []int // indexes of the reactions that may disagree with the cached counts
	for i, cached := range page.Cached {
		own[i] = storage.Own{State: rows[i].State, AsOf: cached.AsOf}

		cacheIsAhead := false
		if source == storage.Follower {
			own[i].AsOf = storage.Earlier(cached.AsOf, rows[i].SnapshotTime)
			cacheIsAhead = guard.CacheAhead && !rows[i].SnapshotTime.After(cached.ChangedAt)
		}
		if !cached.AsOf.IsZero() && (cacheIsAhead || rows[i].mayBeNewerThan(cached.AsOf)) {
			recent = append(recent, i)
		}
	}
	if len(recent) == 0 {
		return own, nil
	}

	// On PostgreSQL, the counts come from the server that returned the reactions. On CockroachDB, a follower read is
	// always preferred, because a strong read would wait for concurrent writes to the counts.
	if source == storage.Primary && !s.DB.SQL.Traits.FollowerReads {
		page.FollowerAfter = time.Time{}
	}

	req.keys = sqldb.Column(recent, func(i int) storage.Key { return page.Keys[i] })
	snapshots, source, err := s.readNearest(ctx, req, page.FollowerAfter, s.followerCounts, s.primaryCounts)
	if err != nil {
		return nil, fmt.Errorf("read counts of %d videos: %w", len(recent), s.DB.ReadError(err))
	}

	for j, i := range recent {
		snapshot := snapshots[j]
		if snapshot.Version > own[i].Version { // the user reacted again between the two reads
			own[i].State = snapshot.State
		} else if !rows[i].mayBeNewerThan(page.Cached[i].AsOf) {
			// A later as-of than that of the page's other videos would reveal another user's hidden dislike.
			snapshot.SnapshotTime = storage.Earlier(snapshot.SnapshotTime, own[i].AsOf)
		}

		own[i].Recent = true
		own[i].Counts = snapshot.countsWith(own[i].Reaction)
		own[i].Source = source
	}
	return own, nil
}

// reactionsAfter returns the time that the follower must have passed to serve a page's reactions. It returns the zero
// time if only the primary may serve the reactions.
func reactionsAfter(page storage.Page) time.Time {
	if !page.AllowStale || page.FollowerAfter.IsZero() {
		return time.Time{}
	}
	return storage.Later(page.FollowerAfter, page.Token)
}

// readNearest returns the follower's rows if their snapshot is later than after, and otherwise the primary's rows.
// If after is zero, readNearest does not try the follower.
func (s *Store) readNearest(
	ctx context.Context, req readRequest, after time.Time, follower, primary *readQueue,
) ([]reactionRow, storage.Source, error) {
	if !after.IsZero() && s.DB.FollowerPool != nil {
		ctx, cancel := context.WithTimeout(ctx, s.DB.Timeouts.FollowerRead)
		defer cancel()

		rows, err := follower.read(ctx, req)
		if err == nil && rows[0].SnapshotTime.After(after) && s.DB.Heartbeat.MinAsOf.Allows(rows[0].SnapshotTime) {
			return rows, storage.Follower, nil
		}
	}

	rows, err := primary.read(ctx, req)
	return rows, storage.Primary, err
}

// mayBeNewerThan reports whether counts with the given as-of may lack the reaction.
func (r reactionRow) mayBeNewerThan(asOf time.Time) bool {
	return r.WrittenAt.Time.Add(maxCommitDelay).After(asOf)
}

// countsWith returns the row's counts, with the given reaction in place of the user's reaction that they include.
// It returns nil if the statement could not tell which reaction the stored counts include.
func (r reactionRow) countsWith(reaction storage.Reaction) *storage.Counts {
	asOf := r.SnapshotTime
	if r.ProjectedAsOf.Valid {
		asOf = storage.Earlier(asOf, r.ProjectedAsOf.Time)
	}
	return txn.WithUncounted(r.Tally, cmp.Or(r.Counted, &r.Reaction), reaction, asOf)
}

func (s *Store) queryFollowerReactions(ctx context.Context, keys reactionKeys) ([]reactionRow, error) {
	return s.queryFollower(ctx, "follow_page_reactions", keys)
}

func (s *Store) queryFollowerCounts(ctx context.Context, keys reactionKeys) ([]reactionRow, error) {
	return s.queryFollower(ctx, "follow_reactions_with_counts", keys, keys.searchLimit())
}

func (s *Store) queryPrimaryCounts(ctx context.Context, keys reactionKeys) ([]reactionRow, error) {
	return s.queryPrimary(ctx, "read_reactions_with_counts", keys, keys.searchLimit())
}

// minPageSearch is the lowest limit on the change log entries that a query searches for each key. The largest page,
// of 100 videos, gets this limit in a query of its own. So sharing a query does not shorten that page's search.
const minPageSearch = txn.MaxReplySearch / 100

// searchLimit returns the most change log entries that read_reactions_with_counts searches for each key.
func (k reactionKeys) searchLimit() int { return max(minPageSearch, txn.MaxReplySearch/len(k.slots)) }
