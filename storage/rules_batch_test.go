package storage

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// batchesOf returns the queries that a write transaction sends in its two round trips.
func batchesOf(texts statements, sets []Set, snap snapshot) []*pgx.QueuedQuery {
	att := &attempt{id: uuid.New(), plan: fold(sets, allWaiting, snap, ownSlot), shards: map[ShardKey]CounterShard{}}
	a := &txnRunner{cfg: CommitterConfig{KeyLifetime: time.Hour}}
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
func repeatedSets(t *rapid.T) []Set {
	return rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Set {
		return Set{
			Slot:           rapid.SampledFrom([]Slot{1, 2}).Draw(t, "slot"),
			Video:          VideoID(rapid.SampledFrom([]string{"cat", "dog"}).Draw(t, "video")),
			User:           UserID(rapid.SampledFrom([]string{"ann", "bob"}).Draw(t, "user")),
			Desired:        rapid.SampledFrom([]Reaction{None, Like, Dislike}).Draw(t, "desired"),
			IdempotencyKey: rapid.SampledFrom([]string{"", "k", "l"}).Draw(t, "key"),
		}
	}), 1, 20).Draw(t, "sets")
}

// randomSnapshot returns a snapshot with rows for a random subset of the writes.
func randomSnapshot(t *rapid.T, sets []Set) snapshot {
	snap := emptySnapshot(9)
	for _, set := range sets {
		if rapid.Bool().Draw(t, "row") {
			snap.rows[set.key()] = &row{State: State{Like, 3}, versionRead: 3, counterSlot: 200}
		}
	}
	return snap
}

// R20: no statement may contain a row twice. On both databases, such a statement fails or
// changes the row only once.
func TestBatchHasNoDuplicateRows(t *testing.T) {
	t.Parallel()
	texts, err := scope{dialect: cockroachDB()}.statements()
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
	texts, err := scope{dialect: postgreSQL()}.statements()
	require.NoError(t, err)
	require.NotEmpty(t, repeatedRows(&pgx.QueuedQuery{
		SQL:       texts[addCounterShards],
		Arguments: []any{[]string{"cat", "dog", "cat"}, []int64{1, 1, 1}, []int64{1, 1, 1}, []int64{0, 0, 0}},
	}))
}

// repeatedRows returns the keys that occur more than once in the arguments of an unnest call.
func repeatedRows(query *pgx.QueuedQuery) (repeated []string) {
	for _, call := range unnested(query.SQL) {
		seen := map[string]bool{}
		for i := range lengthOf(query.Arguments[0]) {
			var id strings.Builder
			for column, name := range call.names {
				if slices.Contains(keyOf(call), name) {
					fmt.Fprintf(&id, "%s=%v ", name, elementOf(query.Arguments[parameterOf(call, column)], i))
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

// keyOf returns the columns that identify a row of an unnest call. In the change log, slot
// and offset are the key. If a row has a slot, its counter slot is not part of the key.
func keyOf(call unnest) []string {
	switch {
	case slices.Contains(call.names, "log_offset"):
		return []string{"slot", "log_offset"}
	case slices.Contains(call.names, "slot"):
		return []string{"slot", "video_id", "user_id", "key"}
	default:
		return []string{"video_id", "counter_slot"}
	}
}

func parameterOf(call unnest, column int) int {
	var n int
	_, _ = fmt.Sscanf(call.parameters[column], "$%d", &n)
	return n - 1
}

func lengthOf(list any) int {
	switch list := list.(type) {
	case []int64:
		return len(list)
	case []string:
		return len(list)
	default:
		return 0
	}
}

func elementOf(list any, i int) any {
	switch list := list.(type) {
	case []int64:
		return list[i]
	case []string:
		return list[i]
	default:
		return nil
	}
}

// Each argument must have the type that the statement casts it to, such as INT8[] for slots.
// A value of another width needs a conversion, which makes CockroachDB read all regions.
func TestBatchArgumentsMatchParameterTypes(t *testing.T) {
	t.Parallel()
	texts, err := scope{dialect: cockroachDB(), column: "home_region", region: "eu"}.statements()
	require.NoError(t, err)
	sets := []Set{
		{Slot: 1, Video: "cat", User: "ann", Desired: Like, IdempotencyKey: "k"},
		{Slot: 1, Video: "cat", User: "bob", Desired: Dislike},
	}
	snap := emptySnapshot(9)
	snap.rows[sets[1].key()] = &row{State: State{Like, 3}, versionRead: 3, counterSlot: 200}
	queries := batchesOf(texts, sets, snap)
	require.Len(t, queries, 12, "all write statements except the outcome lookup")
	for _, query := range queries {
		types := parameters(query.SQL)
		require.Len(t, query.Arguments, len(types), query.SQL)
		for i, argument := range query.Arguments {
			require.Equal(t, types[i], typeOf(argument), "$%d of %s", i+1, query.SQL)
		}
	}
}

func typeOf(argument any) string {
	switch argument.(type) {
	case uuid.UUID:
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
