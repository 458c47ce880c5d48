package txn

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"likewise/storage"
	"likewise/storage/internal/sqltext"
	"likewise/storage/sqldb"
)

// batchesOf returns the queries that a write transaction sends in its two round trips.
func batchesOf(texts sqldb.Statements, sets []storage.Set, snap snapshot) []*pgx.QueuedQuery {
	att := &Attempt{ID: uuid.New(), Plan: fold(sets, allWaiting, snap, ownSlot), shards: map[storage.ShardKey]storage.CounterShard{}}
	a := &Runner{keyLifetime: time.Hour}
	done := func() {}
	batch := &pgx.Batch{}
	snap.queueFirst(batch, texts, newLookupKeys(sets))
	att.queueRows(batch, texts, done)
	att.queueChanges(batch, texts, done)
	att.queueShards(batch, texts, done)
	a.queueRecords(batch, texts, att, done)
	return batch.QueuedQueries
}

// repeatedSets draws writes from few users, videos and keys, so duplicates are frequent.
func repeatedSets(t *rapid.T) []storage.Set {
	return rapid.SliceOfN(rapid.Custom(func(t *rapid.T) storage.Set {
		return storage.Set{
			Slot:           rapid.SampledFrom([]storage.Slot{1, 2}).Draw(t, "slot"),
			Video:          storage.VideoID(rapid.SampledFrom([]string{"cat", "dog"}).Draw(t, "video")),
			User:           storage.UserID(rapid.SampledFrom([]string{"ann", "bob"}).Draw(t, "user")),
			Desired:        rapid.SampledFrom([]storage.Reaction{storage.None, storage.Like, storage.Dislike}).Draw(t, "desired"),
			IdempotencyKey: rapid.SampledFrom([]string{"", "k", "l"}).Draw(t, "key"),
		}
	}), 1, 20).Draw(t, "sets")
}

// randomSnapshot returns a snapshot with rows for a random subset of the writes.
func randomSnapshot(t *rapid.T, sets []storage.Set) snapshot {
	snap := emptySnapshot(9)
	for _, set := range sets {
		if rapid.Bool().Draw(t, "row") {
			snap.rows[keyOf(set)] = &row{State: storage.State{Reaction: storage.Like, Version: 3}, versionRead: 3, counterSlot: 200}
		}
	}
	return snap
}

// R20: the array arguments of a statement must not name the same row twice. An upsert would then fail, and an UPDATE
// would apply only one of the two changes.
func TestBatchHasNoDuplicateRows(t *testing.T) {
	t.Parallel()
	texts, err := sqldb.Scope{Dialect: sqldb.CockroachDB.Traits()}.Statements()
	require.NoError(t, err)
	rapid.Check(t, func(t *rapid.T) {
		sets := repeatedSets(t)
		for _, query := range batchesOf(texts, sets, randomSnapshot(t, sets)) {
			require.Empty(t, repeatedRows(query), query.SQL)
		}
	})
}

func TestRepeatedRowsDetectsDuplicate(t *testing.T) {
	t.Parallel()
	texts, err := sqldb.Scope{Dialect: sqldb.PostgreSQL.Traits()}.Statements()
	require.NoError(t, err)
	require.NotEmpty(t, repeatedRows(&pgx.QueuedQuery{
		SQL:       texts["add_counter_shards"],
		Arguments: []any{[]string{"cat", "dog", "cat"}, []int64{1, 1, 1}, []int64{1, 1, 1}, []int64{0, 0, 0}},
	}))
}

// repeatedRows returns the keys that occur more than once in the arguments of an unnest call.
func repeatedRows(query *pgx.QueuedQuery) (repeated []string) {
	for _, call := range sqltext.Unnested(query.SQL) {
		seen := map[string]bool{}
		for i := range reflect.ValueOf(query.Arguments[0]).Len() {
			var id strings.Builder
			for column, name := range call.Names {
				if slices.Contains(keyColumnsOf(call), name) {
					fmt.Fprintf(&id, "%s=%v ", name, reflect.ValueOf(query.Arguments[parameterOf(call, column)]).Index(i))
				}
			}
			if id.Len() > 0 && seen[id.String()] {
				repeated = append(repeated, id.String())
			}
			seen[id.String()] = true
		}
	}
	return repeated
}

// keyColumnsOf returns the columns whose values must be unique together among the rows of an unnest call. It infers
// the target table from the call's column names.
func keyColumnsOf(call sqltext.Unnest) []string {
	switch {
	case slices.Contains(call.Names, "log_offset"):
		return []string{"slot", "log_offset"}
	case slices.Contains(call.Names, "slot"):
		return []string{"slot", "video_id", "user_id", "key"}
	default:
		return []string{"video_id", "counter_slot"}
	}
}

func parameterOf(call sqltext.Unnest, column int) int {
	var n int
	_, _ = fmt.Sscanf(call.Parameters[column], "$%d", &n)
	return n - 1
}

// Each argument must have the type that the statement casts it to, such as INT8[] for slots.
// A value of another width needs a conversion, which makes CockroachDB read all regions.
func TestBatchArgumentsMatchParameterTypes(t *testing.T) {
	t.Parallel()
	texts, err := sqldb.Scope{Dialect: sqldb.CockroachDB.Traits(), Column: "home_region", Region: "eu"}.Statements()
	require.NoError(t, err)
	sets := []storage.Set{
		{Slot: 1, Video: "cat", User: "ann", Desired: storage.Like, IdempotencyKey: "k"},
		{Slot: 1, Video: "cat", User: "bob", Desired: storage.Dislike},
	}
	snap := emptySnapshot(9)
	snap.rows[keyOf(sets[1])] = &row{State: storage.State{Reaction: storage.Like, Version: 3}, versionRead: 3, counterSlot: 200}
	queries := batchesOf(texts, sets, snap)
	require.Len(t, queries, 12, "all write statements except the outcome lookup")
	for _, query := range queries {
		types := sqldb.Parameters(query.SQL)
		require.Len(t, query.Arguments, len(types), query.SQL)
		for i, argument := range query.Arguments {
			require.Equal(t, types[i], typeOf(argument), "$%d of %s", i+1, query.SQL)
		}
	}
}

func typeOf(argument any) string {
	switch argument.(type) {
	case pgtype.UUID:
		return "UUID"
	case [][]byte:
		return "BYTEA[]"
	}
	name := fmt.Sprintf("%T", argument)
	sql := map[string]string{"int64": "INT8", "int16": "INT2", "string": "TEXT", "bool": "BOOL", "float64": "FLOAT8", "pgtype.Timestamptz": "TIMESTAMPTZ"}
	element := regexp.MustCompile(`^\[\]`).ReplaceAllString(name, "")
	if element != name {
		return sql[element] + "[]"
	}
	return sql[element]
}
