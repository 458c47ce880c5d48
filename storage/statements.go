package storage

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
)

// lookupKeys holds the distinct keys that a batch reads in its first round trip.
type lookupKeys struct {
	slots   []int64 // sorted
	videos  []string
	keys    []key
	records []recordKey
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
			q.keys = append(q.keys, k)
		}
		if k := set.recordKey(); k.name != "" && !records[k] {
			records[k] = true
			q.records = append(q.records, k)
		}
	}
	q.slots = sortedSlots(slots)
	return q
}

// column returns one field of each row, as an array for unnest.
func column[R, F any](rows []R, field func(R) F) []F {
	values := make([]F, len(rows))
	for i, r := range rows {
		values[i] = field(r)
	}
	return values
}

func (k key) slotID() int64   { return int64(k.slot) }
func (k key) videoID() string { return string(k.video) }
func (k key) userID() string  { return string(k.user) }

// keyArgs returns the slot, video and user columns of keys, followed by more.
func keyArgs(keys []key, more ...any) []any {
	return append([]any{column(keys, key.slotID), column(keys, key.videoID), column(keys, key.userID)}, more...)
}

// recordArgs returns the slot, user, video and name columns of keys, followed by more.
func recordArgs(keys []recordKey, more ...any) []any {
	names := column(keys, func(k recordKey) string { return k.name })
	return append([]any{column(keys, recordKey.slotID), column(keys, recordKey.userID), column(keys, recordKey.videoID), names}, more...)
}

// queueRows writes each changed row once, in its final state. Like the other queue methods,
// it calls done for each statement that succeeds, so that the caller can tell which one
// failed.
func (att *attempt) queueRows(batch *pgx.Batch, texts statements, done func()) {
	var fresh, known []key
	for k, r := range att.plan.rows {
		if r.versionRead == 0 {
			fresh = append(fresh, k)
		} else {
			known = append(known, k)
		}
	}
	queue := func(name statement, keys []key, conditions ...any) {
		rows := column(keys, func(k key) *row { return att.plan.rows[k] })
		args := keyArgs(keys,
			column(rows, func(r *row) int16 { return int16(r.Reaction) }),
			column(rows, func(r *row) int64 { return r.Version }),
			column(rows, func(r *row) int64 { return int64(r.counterSlot) }))
		times := column(rows, func(r *row) pgtype.Timestamptz {
			return pgtype.Timestamptz{Time: r.updatedAt, Valid: !r.updatedAt.IsZero()}
		}) // NULL: the time of this transaction
		batch.Queue(texts.fenced(name), slices.Concat(args, conditions, []any{times})...).Exec(counted(done))
	}
	if len(fresh) > 0 {
		queue(insertReactions, fresh)
	}
	if len(known) > 0 {
		queue(updateReactions, known, column(known, func(k key) int64 { return att.plan.rows[k].versionRead }), int64(len(known)))
	}
}

// queueChanges appends to the logs and moves their heads.
func (att *attempt) queueChanges(batch *pgx.Batch, texts statements, done func()) {
	changes := att.plan.changes
	if len(changes) == 0 {
		return
	}
	offsets := column(changes, func(c change) int64 { return c.offset })
	batch.Queue(texts.fenced(insertChanges), column(changes, change.slotID), offsets, column(changes, change.videoID), column(changes, change.userID),
		column(changes, func(c change) int16 { return int16(c.previous) }),
		column(changes, func(c change) int16 { return int16(c.next) }),
		column(changes, func(c change) int64 { return c.version }),
		column(changes, func(c change) int64 { return int64(c.counterSlot) }),
		att.id).Exec(counted(done))
	heads := sortedSlots(att.plan.heads)
	read := column(heads, func(slot int64) int64 { return att.plan.heads[Slot(slot)] })
	moved := column(heads, func(slot int64) int64 { return att.plan.next[Slot(slot)] })
	batch.Queue(texts.fenced(advanceHeads), heads, read, moved).Exec(counted(done))
}

// shardArgs returns the video and slot columns of keys.
func shardArgs(keys []ShardKey) []any {
	videos := column(keys, func(k ShardKey) string { return string(k.Video) })
	return []any{videos, column(keys, func(k ShardKey) int64 { return int64(k.Slot) })}
}

// deltaArgs returns shardArgs, followed by the columns of the likes and dislikes to add.
func (p *plan) deltaArgs(keys []ShardKey) []any {
	return append(shardArgs(keys),
		column(keys, func(k ShardKey) int64 { return p.deltas[k].Likes }),
		column(keys, func(k ShardKey) int64 { return p.deltas[k].Dislikes }))
}

// queueShards locks the existing counter shards in key order. It then applies the
// subtracting deltas, whose shards must exist, and finally the other deltas.
func (att *attempt) queueShards(batch *pgx.Batch, texts statements, done func()) {
	subtract, add := att.plan.shards()
	if guardShardOrder && len(subtract)+len(add) > 1 {
		batch.Queue(texts[lockCounterShards], shardArgs(slices.Concat(subtract, add))...).Exec(counted(done))
	}
	if n := len(subtract); n > 0 {
		batch.Queue(texts[subtractCounterShards], append(att.plan.deltaArgs(subtract), int64(n))...).
			Query(att.collectShards(done, new(int64)))
	}
	if len(add) > 0 {
		batch.Queue(texts[addCounterShards], att.plan.deltaArgs(add)...).
			Query(att.collectShards(done))
	}
}

// queueUnchangedShards reads the counter shards of no-ops and repeated writes. It belongs
// after COMMIT: on CockroachDB, reading a shared shard could restart the transaction.
func (att *attempt) queueUnchangedShards(batch *pgx.Batch, texts statements) {
	var unchanged []ShardKey
	for _, v := range att.plan.replies {
		if v.own == nil || v.shard != nil {
			continue
		}
		if _, written := att.plan.deltas[*v.own]; !written {
			unchanged = append(unchanged, *v.own)
		}
	}
	if len(unchanged) > 0 {
		batch.Queue(texts[readOwnCounterShards], shardArgs(unchanged)...).Query(att.collectShards(func() {}))
	}
}

// maxReplySearch bounds the changes that one batch reads for the counts in its replies.
// Without a bound, a lagging projection would slow down writes.
const maxReplySearch = 1 << 16

// searchTooLong is the result of read_reply_counts for a key that exceeds its share of maxReplySearch.
const searchTooLong Reaction = -1

// replyColumns are the writes to asynchronous slots, as columns for read_reply_counts.
type replyColumns struct {
	keys       []key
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
		c.keys = append(c.keys, set.key())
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
	var asOf time.Time
	var sum Tally
	var counted *Reaction
	i, stored := 0, map[VideoID]Tally{}
	batch.Queue(texts[readReplyCounts], keyArgs(c.keys, c.from, c.to, c.withCounts, maxReplySearch/n)...).Query(ForEach([]any{&asOf, &sum.Likes, &sum.Dislikes, &counted}, func() {
		if c.withCounts[i] {
			stored[c.keys[i].video] = sum
		}
		c.results[i].Counts = withUncounted(stored[c.keys[i].video], counted, c.reactions[i], asOf.Add(-clockOffset))
		i++
	}))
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
	keys := slices.AppendSeq(make([]recordKey, 0, len(att.plan.records)), maps.Keys(att.plan.records))
	records := column(keys, func(k recordKey) idempotencyRecord { return att.plan.records[k] })
	batch.Queue(texts[insertIdempotency], recordArgs(keys,
		column(records, func(r idempotencyRecord) []byte { return r.hash }),
		column(records, func(r idempotencyRecord) int16 { return int16(r.result.Previous) }),
		column(records, func(r idempotencyRecord) int16 { return int16(r.result.Reaction) }),
		column(records, func(r idempotencyRecord) int64 { return r.result.Version }),
		column(records, func(r idempotencyRecord) bool { return r.result.Changed }),
		a.cfg.KeyLifetime.Seconds())...).Exec(counted(done))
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
