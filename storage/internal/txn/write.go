package txn

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"likewise/storage"
	"likewise/storage/guard"
	"likewise/storage/sqldb"
)

// lookupKeys holds the distinct keys that a batch reads in its first round trip.
type lookupKeys struct {
	slots      []int64 // sorted
	copySlots  []int64 // the slot of each Set.Copy
	videos     []string
	keys       []key // may repeat the key of a Set.Copy
	records    []recordKey
	userHashes []string // may repeat a hash
}

func newLookupKeys(sets []storage.Set) lookupKeys {
	lookup := lookupKeys{keys: make([]key, 0, len(sets))}
	slots := map[storage.Slot]int64{}
	videos := make(map[storage.VideoID]bool, len(sets))
	keys := make(map[key]bool, len(sets))
	records := map[recordKey]bool{}

	for _, set := range sets {
		slots[set.Slot] = 0
		if !videos[set.Video] {
			videos[set.Video] = true
			lookup.videos = append(lookup.videos, string(set.Video))
		}
		if k := keyOf(set); !keys[k] {
			keys[k] = true
			lookup.keys = append(lookup.keys, k)
		}
		if k := recordKeyOf(set); k.name != "" && !records[k] {
			records[k] = true
			lookup.records = append(lookup.records, k)
		}
		if set.UserHash != "" {
			lookup.userHashes = append(lookup.userHashes, set.UserHash)
		}
		if set.Copy != nil {
			lookup.copySlots = append(lookup.copySlots, int64(set.Copy.Slot))
			lookup.keys = append(lookup.keys, keyOf(*set.Copy))
		}
	}

	lookup.slots = sortedSlots(slots)
	return lookup
}

func (k key) slotID() int64   { return int64(k.slot) }
func (k key) videoID() string { return string(k.video) }
func (k key) userID() string  { return string(k.user) }

// keyArgs returns the arguments of a statement: arrays of the keys' slots, videos and users, and then the arguments in more.
func keyArgs(keys []key, more ...any) []any {
	return append([]any{sqldb.Column(keys, key.slotID), sqldb.Column(keys, key.videoID), sqldb.Column(keys, key.userID)}, more...)
}

// recordArgs returns SQL arguments for idempotency records: four arrays (slots, users, videos and idempotency keys),
// followed by the arguments in more.
func recordArgs(keys []recordKey, more ...any) []any {
	return append([]any{
		sqldb.Column(keys, recordKey.slotID),
		sqldb.Column(keys, recordKey.userID),
		sqldb.Column(keys, recordKey.videoID),
		sqldb.Column(keys, func(k recordKey) string { return k.name }),
	}, more...)
}

// queueCleared queues the statement that copies the reactions that clears remove. It must come before queueRows.
func (att *Attempt) queueCleared(batch *pgx.Batch, texts sqldb.Statements, done func()) {
	sets := att.Plan.cleared
	if len(sets) == 0 {
		return
	}

	starts := sqldb.Column(sets, func(set storage.Set) time.Time { return set.ClearStart })
	batch.Queue(texts["insert_cleared_reactions"], keyArgs(sqldb.Column(sets, keyOf), starts)...).Exec(onSuccess(done))
}

// queueRows queues the statements that write each changed reaction row once, in its final state. done is
// called for each statement that succeeds, so that the caller can tell whether an error came before COMMIT.
func (att *Attempt) queueRows(batch *pgx.Batch, texts sqldb.Statements, done func()) {
	var inserts, updates []key
	for k, r := range att.Plan.rows {
		if r.versionRead == 0 {
			inserts = append(inserts, k)
		} else {
			updates = append(updates, k)
		}
	}

	queue := func(name sqldb.Statement, keys []key, conditions ...any) {
		rows := sqldb.Column(keys, func(k key) *row { return att.Plan.rows[k] })
		args := keyArgs(keys,
			sqldb.Column(rows, func(r *row) int16 { return int16(r.Reaction) }),
			sqldb.Column(rows, func(r *row) int64 { return r.Version }),
			sqldb.Column(rows, func(r *row) int64 { return int64(r.counterSlot) }))
		times := sqldb.Column(rows, func(r *row) pgtype.Timestamptz {
			return pgtype.Timestamptz{Time: r.updatedAt, Valid: !r.updatedAt.IsZero()} // the SQL replaces NULL by now()
		})

		batch.Queue(fenced(texts, name), slices.Concat(args, conditions, []any{times})...).Exec(onSuccess(done))
	}

	if len(inserts) > 0 {
		queue("insert_reactions", inserts)
	}
	if len(updates) > 0 {
		versionsRead := sqldb.Column(updates, func(k key) int64 { return att.Plan.rows[k].versionRead })
		queue("update_reactions", updates, versionsRead, int64(len(updates)))
	}
}

// queueChanges queues the statements that append the batch's changes to each slot's change log, and
// advance each log's next offset.
func (att *Attempt) queueChanges(batch *pgx.Batch, texts sqldb.Statements, done func()) {
	changes := att.Plan.Changes
	if len(changes) == 0 {
		return
	}

	batch.Queue(fenced(texts, "insert_changes"),
		sqldb.Column(changes, Change.slotID),
		sqldb.Column(changes, func(c Change) int64 { return c.offset }),
		sqldb.Column(changes, Change.videoID),
		sqldb.Column(changes, Change.userID),
		sqldb.Column(changes, func(c Change) int16 { return int16(c.previous) }),
		sqldb.Column(changes, func(c Change) int16 { return int16(c.next) }),
		sqldb.Column(changes, func(c Change) int64 { return c.version }),
		sqldb.Column(changes, func(c Change) int64 { return int64(c.counterSlot) }),
		pgtype.UUID{Bytes: att.ID, Valid: true}, // pgx would format a uuid.UUID as text, and parse the text again
		sqldb.Column(changes, func(c Change) int16 { return int16(c.cause) }),
	).Exec(onSuccess(done))

	heads := sortedSlots(att.Plan.heads)
	read := sqldb.Column(heads, func(slot int64) int64 { return att.Plan.heads[storage.Slot(slot)] })
	moved := sqldb.Column(heads, func(slot int64) int64 { return att.Plan.next[storage.Slot(slot)] })
	batch.Queue(fenced(texts, "advance_heads"), heads, read, moved).Exec(onSuccess(done))
}

// shardArgs returns the video and slot columns of keys.
func shardArgs(keys []storage.ShardKey) []any {
	videos := sqldb.Column(keys, func(k storage.ShardKey) string { return string(k.Video) })
	return []any{videos, sqldb.Column(keys, func(k storage.ShardKey) int64 { return int64(k.Slot) })}
}

// deltaArgs returns four SQL array arguments for the given counter shards: videos, slots, likes
// to add and dislikes to add.
func (p *Plan) deltaArgs(keys []storage.ShardKey) []any {
	return append(shardArgs(keys),
		sqldb.Column(keys, func(k storage.ShardKey) int64 { return p.deltas[k].Likes }),
		sqldb.Column(keys, func(k storage.ShardKey) int64 { return p.deltas[k].Dislikes }))
}

// queueShards queues the updates of the videos' counts. It locks the existing counter shards in
// key order, to avoid deadlocks. It then updates the shards in which a count falls, which must
// exist, and finally creates or updates the other shards.
func (att *Attempt) queueShards(batch *pgx.Batch, texts sqldb.Statements, done func()) {
	subtract, add := att.Plan.shards()
	if guard.ShardOrder && len(subtract)+len(add) > 1 {
		batch.Queue(texts["lock_counter_shards"], shardArgs(slices.Concat(subtract, add))...).Exec(onSuccess(done))
	}

	if n := len(subtract); n > 0 {
		batch.Queue(texts["subtract_counter_shards"], append(att.Plan.deltaArgs(subtract), int64(n))...).
			Query(att.collectShards(done, new(int64)))
	}

	if len(add) > 0 {
		batch.Queue(texts["add_counter_shards"], att.Plan.deltaArgs(add)...).
			Query(att.collectShards(done))
	}
}

// queueUnchangedShards queues a read of the counter shards for writes that changed nothing, because their replies
// contain counts too. The read must come after COMMIT. Inside the transaction, it could conflict with other writers
// and cause a serialization failure on CockroachDB.
func (att *Attempt) queueUnchangedShards(batch *pgx.Batch, texts sqldb.Statements) {
	var unchanged []storage.ShardKey
	for _, reply := range att.Plan.Replies {
		if reply.own == nil || reply.Shard != nil {
			continue
		}
		if _, written := att.Plan.deltas[*reply.own]; !written {
			unchanged = append(unchanged, *reply.own)
		}
	}

	if len(unchanged) > 0 {
		batch.Queue(texts["read_own_counter_shards"], shardArgs(unchanged)...).Query(att.collectShards(func() {}))
	}
}

// MaxReplySearch limits how many change log entries one batch scans. With asynchronous counting, a write scans the
// entries that are not yet counted, so that the counts in its reply include the user's own reaction. Without a
// limit, writes would slow down as that backlog grows.
const MaxReplySearch = 1 << 16

// searchTooLong is what the SQL returns in place of a reaction if finding a user's uncounted
// changes would read too much of the change log. The reply to that user then has no counts.
const searchTooLong storage.Reaction = -1

// replyColumns holds the arguments of the query that reads counts for the replies to a batch. It
// covers only the writes that a background job counts later.
type replyColumns struct {
	keys       []key
	from, to   []int64 // for each key, the change log offsets to scan for changes that the counts still lack
	withCounts []bool  // whether to read the video's counts for this key; true only once for each video
	results    []*storage.Result
	reactions  []storage.Reaction // each key's reaction after the transaction
}

func (p *Plan) replyColumns(sets []storage.Set, snap snapshot) (c replyColumns) {
	seen := map[storage.VideoID]bool{}
	for i, set := range sets {
		if !snap.async[set.Slot] || p.Replies[i].Err != nil {
			continue
		}

		r := cmp.Or(snap.rows[keyOf(set)], &row{})
		var from int64
		if r.versionRead == 0 { // the reaction row is new, so skip the change log entries from before this transaction
			from = snap.heads[set.Slot]
		}

		c.keys = append(c.keys, keyOf(set))
		c.from = append(c.from, from)
		c.to = append(c.to, max(snap.heads[set.Slot], p.next[set.Slot]))
		c.withCounts = append(c.withCounts, !seen[set.Video])
		c.results = append(c.results, &p.Replies[i].Result)
		c.reactions = append(c.reactions, r.Reaction)
		seen[set.Video] = true
	}
	return c
}

// queue appends to the pgx batch a query for the videos' counts, which runs after COMMIT. Counting may
// lag behind writes. So the query adds the user's uncounted changes, and a reply includes the user's own write.
func (c replyColumns) queue(batch *pgx.Batch, texts sqldb.Statements, clockOffset time.Duration) {
	n := len(c.results)
	if n == 0 {
		return
	}

	var asOf time.Time
	var sum storage.Tally
	var counted *storage.Reaction
	columns := []any{&asOf, &sum.Likes, &sum.Dislikes, &counted}
	args := keyArgs(c.keys, c.from, c.to, c.withCounts, MaxReplySearch/n)

	stored := map[storage.VideoID]storage.Tally{}
	i := 0 // the query returns one row for each key, in order
	batch.Queue(texts["read_reply_counts"], args...).Query(sqldb.ForEach(columns, func() {
		if c.withCounts[i] {
			stored[c.keys[i].video] = sum
		}
		c.results[i].Counts = WithUncounted(stored[c.keys[i].video], counted, c.reactions[i], asOf.Add(-clockOffset))
		i++
	}))
}

// collectShards returns a callback that stores a statement's counter shards in att.shards.
// extra holds the scan targets for any further columns.
func (att *Attempt) collectShards(done func(), extra ...any) func(pgx.Rows) error {
	return func(rows pgx.Rows) error {
		var video storage.VideoID
		var shard storage.CounterShard
		columns := append([]any{&video, &shard.Slot, &shard.Likes, &shard.Dislikes, &shard.Rev}, extra...)

		_, err := pgx.ForEachRow(rows, columns, func() error {
			att.shards[storage.ShardKey{Video: video, Slot: shard.Slot}] = shard
			return nil
		})
		if err != nil {
			return err
		}

		done()
		return nil
	}
}

// queueRecords stores the results of the writes that have an idempotency key.
func (r *Runner) queueRecords(batch *pgx.Batch, texts sqldb.Statements, att *Attempt, done func()) {
	if len(att.Plan.records) == 0 {
		return
	}

	keys := slices.AppendSeq(make([]recordKey, 0, len(att.Plan.records)), maps.Keys(att.Plan.records))
	records := sqldb.Column(keys, func(k recordKey) idempotencyRecord { return att.Plan.records[k] })

	batch.Queue(texts["insert_idempotency"], recordArgs(keys,
		sqldb.Column(records, func(record idempotencyRecord) []byte { return record.hash }),
		sqldb.Column(records, func(record idempotencyRecord) int16 { return int16(record.result.Previous) }),
		sqldb.Column(records, func(record idempotencyRecord) int16 { return int16(record.result.Reaction) }),
		sqldb.Column(records, func(record idempotencyRecord) int64 { return record.result.Version }),
		sqldb.Column(records, func(record idempotencyRecord) bool { return record.result.Changed }),
		r.keyLifetime.Seconds())...).Exec(onSuccess(done))
}

// onSuccess adapts done to the callback that pgx calls after a statement has succeeded.
func onSuccess(done func()) func(pgconn.CommandTag) error {
	return func(pgconn.CommandTag) error {
		done()
		return nil
	}
}

// AddToCounterShards queues the statements that add deltas to videos' counts. It locks counter shards in
// the same order as write transactions, to avoid deadlocks.
func AddToCounterShards(tx *sqldb.Tx, deltas map[storage.ShardKey]storage.Tally) {
	att := &Attempt{Plan: &Plan{deltas: deltas}, shards: map[storage.ShardKey]storage.CounterShard{}}
	att.queueShards(tx.Batch, tx.DB.SQL.Anywhere, func() {})
}

// WithUncounted adjusts a video's stored counts, which may lag, so that they include one user's current reaction.
// counted is the user's earlier reaction that the stored counts still reflect, or nil if they need no adjustment.
// The result is nil if the earlier reaction could not be determined, or if a count would be negative.
func WithUncounted(stored storage.Tally, counted *storage.Reaction, current storage.Reaction, asOf time.Time) *storage.Counts {
	before := *cmp.Or(counted, &current)
	sum := stored.Plus(storage.Transition(before, current))
	if before == searchTooLong || sum.Subtracts() { // a negative sum means that the stored count is wrong
		return nil
	}
	return &storage.Counts{Tally: sum, AsOf: asOf}
}
