package storage

import (
	"cmp"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
)

// lookupKeys holds the distinct keys that a batch reads in its first round trip, as columns for unnest.
type lookupKeys struct {
	slots  []int64 // sorted
	videos []string

	keySlots            []int64
	keyVideos, keyUsers []string

	recordSlots                            []int64
	recordUsers, recordVideos, recordNames []string
}

func newLookupKeys(sets []Set) lookupKeys {
	var q lookupKeys
	slots := map[Slot]int64{}
	videos := map[VideoID]bool{}
	keys := map[key]bool{}
	records := map[recordKey]bool{}
	for _, set := range sets {
		slots[set.Slot] = 0
		if !videos[set.Video] {
			videos[set.Video] = true
			q.videos = append(q.videos, string(set.Video))
		}
		if k := set.key(); !keys[k] {
			keys[k] = true
			q.addKey(k)
		}
		if k := set.recordKey(); k.name != "" && !records[k] {
			records[k] = true
			q.addRecord(k)
		}
	}
	q.slots = sortedSlots(slots)
	return q
}

func (q *lookupKeys) addKey(k key) {
	q.keySlots = append(q.keySlots, int64(k.slot))
	q.keyVideos = append(q.keyVideos, string(k.video))
	q.keyUsers = append(q.keyUsers, string(k.user))
}

func (q *lookupKeys) addRecord(k recordKey) {
	q.recordSlots = append(q.recordSlots, int64(k.key.slot))
	q.recordUsers = append(q.recordUsers, string(k.key.user))
	q.recordVideos = append(q.recordVideos, string(k.key.video))
	q.recordNames = append(q.recordNames, k.name)
}

// rowColumns are reaction rows as columns for unnest.
type rowColumns struct {
	slots, versions, counterSlots, versionsRead []int64
	videos, users                               []string
	reactions                                   []int16
	times                                       []pgtype.Timestamptz // NULL: the time of this transaction
}

func (c *rowColumns) add(k key, r *row) {
	c.slots = append(c.slots, int64(k.slot))
	c.videos = append(c.videos, string(k.video))
	c.users = append(c.users, string(k.user))
	c.reactions = append(c.reactions, int16(r.Reaction))
	c.versions = append(c.versions, r.Version)
	c.counterSlots = append(c.counterSlots, int64(r.counterSlot))
	c.versionsRead = append(c.versionsRead, r.versionRead)
	c.times = append(c.times, pgtype.Timestamptz{Time: r.updatedAt, Valid: !r.updatedAt.IsZero()})
}

// queueRows writes each changed row once, in its final state. Like the other queue methods,
// it calls done for each statement that succeeds, so that the caller can tell which one
// failed.
func (att *attempt) queueRows(batch *pgx.Batch, texts statements, done func()) {
	var fresh, known rowColumns
	for k, r := range att.plan.rows {
		if r.versionRead == 0 {
			fresh.add(k, r)
		} else {
			known.add(k, r)
		}
	}
	if n := len(fresh.slots); n > 0 {
		batch.Queue(texts.fenced(insertReactions), fresh.slots, fresh.videos, fresh.users, fresh.reactions, fresh.versions, fresh.counterSlots, fresh.times).
			Exec(counted(done))
	}
	if n := len(known.slots); n > 0 {
		batch.Queue(texts.fenced(updateReactions), known.slots, known.videos, known.users, known.reactions, known.versions, known.counterSlots, known.versionsRead, int64(n), known.times).
			Exec(counted(done))
	}
}

// queueChanges appends to the logs and moves their heads.
func (att *attempt) queueChanges(batch *pgx.Batch, texts statements, done func()) {
	changes := att.plan.changes
	n := len(changes)
	if n == 0 {
		return
	}
	slots, offsets, versions, counterSlots := make([]int64, n), make([]int64, n), make([]int64, n), make([]int64, n)
	videos, users := make([]string, n), make([]string, n)
	previous, next := make([]int16, n), make([]int16, n)
	for i, c := range changes {
		slots[i], offsets[i], versions[i], counterSlots[i] = int64(c.slot), c.offset, c.version, int64(c.counterSlot)
		videos[i], users[i] = string(c.video), string(c.user)
		previous[i], next[i] = int16(c.previous), int16(c.next)
	}
	batch.Queue(texts.fenced(insertChanges), slots, offsets, videos, users, previous, next, versions, counterSlots, att.id).Exec(counted(done))
	heads := sortedSlots(att.plan.heads)
	read, moved := make([]int64, len(heads)), make([]int64, len(heads))
	for i, slot := range heads {
		read[i], moved[i] = att.plan.heads[Slot(slot)], att.plan.next[Slot(slot)]
	}
	batch.Queue(texts.fenced(advanceHeads), heads, read, moved).Exec(counted(done))
}

// shardColumns are deltas of counter shards as columns for unnest.
type shardColumns struct {
	videos                 []string
	slots, likes, dislikes []int64
}

func (c *shardColumns) add(k ShardKey, d Delta) {
	c.videos = append(c.videos, string(k.Video))
	c.slots = append(c.slots, int64(k.Slot))
	c.likes = append(c.likes, d.Likes)
	c.dislikes = append(c.dislikes, d.Dislikes)
}

// queueShards locks the existing counter shards in key order. It then applies the
// subtracting deltas, whose shards must exist, and finally the other deltas.
func (att *attempt) queueShards(batch *pgx.Batch, texts statements, done func()) {
	subtract, add := att.plan.shards()
	var all, minus, plus shardColumns
	for _, k := range subtract {
		all.add(k, Delta{})
		minus.add(k, att.plan.deltas[k])
	}
	for _, k := range add {
		all.add(k, Delta{})
		plus.add(k, att.plan.deltas[k])
	}
	if len(all.slots) == 0 {
		return
	}
	if guardShardOrder && len(all.slots) > 1 {
		batch.Queue(texts[lockCounterShards], all.videos, all.slots).Exec(counted(done))
	}
	if n := len(minus.slots); n > 0 {
		batch.Queue(texts[subtractCounterShards], minus.videos, minus.slots, minus.likes, minus.dislikes, int64(n)).
			Query(att.collectShards(done, new(int64)))
	}
	if len(plus.slots) > 0 {
		batch.Queue(texts[addCounterShards], plus.videos, plus.slots, plus.likes, plus.dislikes).
			Query(att.collectShards(done))
	}
}

// queueUnchangedShards reads the counter shards of no-ops and repeated writes. It belongs
// after COMMIT: on CockroachDB, reading a shared shard could restart the transaction.
func (att *attempt) queueUnchangedShards(batch *pgx.Batch, texts statements) {
	var unchanged shardColumns
	for _, v := range att.plan.replies {
		if v.own == nil || v.shard != nil {
			continue
		}
		if _, written := att.plan.deltas[*v.own]; !written {
			unchanged.add(*v.own, Delta{})
		}
	}
	if len(unchanged.slots) > 0 {
		batch.Queue(texts[readOwnCounterShards], unchanged.videos, unchanged.slots).Query(att.collectShards(func() {}))
	}
}

// maxReplySearch bounds the changes that one batch reads for the counts in its replies.
// Without a bound, a lagging projection would slow down writes.
const maxReplySearch = 1 << 16

// searchTooLong is the result of read_reply_counts for a key that exceeds its share of maxReplySearch.
const searchTooLong Reaction = -1

// replyColumns are the writes to asynchronous slots, as columns for read_reply_counts.
type replyColumns struct {
	lookupKeys
	from, to   []int64 // the range of the log that may hold uncounted changes of the key
	withCounts []bool  // true for the first key of each video
	results    []*Result
	reactions  []Reaction // after the transaction
}

func (p *plan) replyColumns(sets []Set, snap snapshot) (c replyColumns) {
	seen := map[VideoID]bool{}
	for i, set := range sets {
		if !snap.async[set.Slot] || p.replies[i].err != nil {
			continue
		}
		r := cmp.Or(snap.rows[set.key()], &row{})
		var from int64
		if r.versionRead == 0 { // the row is new
			from = snap.heads[set.Slot]
		}
		c.addKey(set.key())
		c.from, c.to = append(c.from, from), append(c.to, max(snap.heads[set.Slot], p.next[set.Slot]))
		c.withCounts, seen[set.Video] = append(c.withCounts, !seen[set.Video]), true
		c.results, c.reactions = append(c.results, &p.replies[i].result), append(c.reactions, r.Reaction)
	}
	return c
}

// queue reads the stored counts after COMMIT, and adds each caller's uncounted changes.
func (c replyColumns) queue(batch *pgx.Batch, texts statements, clockOffset time.Duration) {
	n := len(c.results)
	if n == 0 {
		return
	}
	batch.Queue(texts[readReplyCounts], c.keySlots, c.keyVideos, c.keyUsers, c.from, c.to, c.withCounts, maxReplySearch/n).Query(func(rows pgx.Rows) error {
		var asOf time.Time
		var sum Delta
		var counted *Reaction
		i, stored := 0, map[string]Delta{}
		_, err := pgx.ForEachRow(rows, []any{&asOf, &sum.Likes, &sum.Dislikes, &counted}, func() error {
			if c.withCounts[i] {
				stored[c.keyVideos[i]] = sum
			}
			c.results[i].Counts = withUncounted(stored[c.keyVideos[i]], counted, c.reactions[i], asOf.Add(-clockOffset))
			i++
			return nil
		})
		return err
	})
}

// collectShards returns a callback that stores a statement's counter shards in att.shards.
// extra holds the scan targets for any further columns.
func (att *attempt) collectShards(done func(), extra ...any) func(pgx.Rows) error {
	return func(rows pgx.Rows) error {
		var video VideoID
		var shard CounterShard
		columns := append([]any{&video, &shard.Slot, &shard.Likes, &shard.Dislikes, &shard.Rev}, extra...)
		_, err := pgx.ForEachRow(rows, columns, func() error {
			att.shards[ShardKey{video, shard.Slot}] = shard
			return nil
		})
		if err == nil {
			done()
		}
		return err
	}
}

// queueRecords stores the results of the writes that have an idempotency key.
func (a *txnRunner) queueRecords(batch *pgx.Batch, texts statements, att *attempt, done func()) {
	if len(att.plan.records) == 0 {
		return
	}
	var q lookupKeys
	var hashes [][]byte
	var previous, reactions []int16
	var versions []int64
	var changed []bool
	for k, r := range att.plan.records {
		q.addRecord(k)
		hashes = append(hashes, r.hash)
		previous = append(previous, int16(r.result.Previous))
		reactions = append(reactions, int16(r.result.Reaction))
		versions = append(versions, r.result.Version)
		changed = append(changed, r.result.Changed)
	}
	batch.Queue(texts[insertIdempotency], q.recordSlots, q.recordUsers, q.recordVideos, q.recordNames,
		hashes, previous, reactions, versions, changed, a.cfg.KeyLifetime.Seconds()).Exec(counted(done))
}

func counted(done func()) func(pgconn.CommandTag) error {
	return func(pgconn.CommandTag) error {
		done()
		return nil
	}
}

// expectCommit returns a callback that fails unless the command tag is COMMIT. The database
// answers the COMMIT of a failed transaction with ROLLBACK.
func expectCommit(done func()) func(pgconn.CommandTag) error {
	return func(tag pgconn.CommandTag) error {
		if tag.String() != "COMMIT" {
			return fmt.Errorf("COMMIT was answered with %q", tag)
		}
		done()
		return nil
	}
}
