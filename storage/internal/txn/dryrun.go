package txn

import (
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"likewise/storage"
	"likewise/storage/sqldb"
)

// DryRunWrites is the size of the trial batch that checks a cluster. It exceeds CockroachDB's default
// limit on pipelined writes, so an unraised limit shows as a slow statement.
const DryRunWrites = 300

// DryRunQueries returns the statements that write a batch of sample reactions, without COMMIT, so that
// the caller can time them and roll back.
func DryRunQueries(texts sqldb.Statements, slot storage.Slot, next int64) []*pgx.QueuedQuery {
	sets := make([]storage.Set, DryRunWrites)
	for i := range sets {
		sets[i] = storage.Set{
			Slot: slot, Video: storage.VideoID(fmt.Sprintf("likewise-rehearsal-%d", i)), User: "likewise-rehearsal",
			Desired: storage.Like, IdempotencyKey: "likewise-rehearsal",
		}
	}
	snap := snapshot{
		began: time.Now(),
		heads: map[storage.Slot]int64{slot: next}, videos: map[storage.VideoID]storage.VideoState{},
		rows: map[key]*row{}, records: map[recordKey]idempotencyRecord{},
	}
	att := &Attempt{ID: uuid.New(), Plan: fold(sets, allWaiting, snap, func(_ storage.VideoID, own storage.Slot) storage.Slot { return own })}
	batch, done := &pgx.Batch{}, func() {}
	att.queueRows(batch, texts, done)
	att.queueChanges(batch, texts, done)
	att.queueShards(batch, texts, done)
	(&Runner{keyLifetime: time.Hour}).queueRecords(batch, texts, att, done)
	return batch.QueuedQueries
}
