package sqldb

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/storage/guard"
)

// cockroachDB returns the CockroachDB dialect. Everything specific to CockroachDB belongs
// in this file or in the *.cockroach.sql files.
func cockroachDB() *Traits {
	return &Traits{
		Name:          CockroachDB,
		Begin:         "BEGIN ISOLATION LEVEL SERIALIZABLE",
		BeginSnapshot: "BEGIN READ ONLY AS OF SYSTEM TIME follower_read_timestamp()",
		Clock:         "SHOW COMMIT TIMESTAMP",
		scanClock:     scanCommitTimestamp,
		Now:           "SELECT clock_timestamp()",
		Unbounded:     "SET LOCAL statement_timeout = 0",
		lookup:        "LOOKUP ",
		FollowAt:      "follower_read_timestamp()",
		OneSlot:       true,
		gateways:      true,
		FollowerReads: true,
		Workers:       32,
		// CockroachDB holds locks for twice the latency of COMMIT: it answers after one consensus round,
		// and releases the locks after a second round.
		LockHold:     2,
		BarrierSlots: 1,
		// SetVideoState must lock each of the 256 slots once, within a request's 5 s. A lock on another continent
		// takes an estimated 0.8 s, which is far too slow in sequence. So SetVideoState uses many connections
		// concurrently.
		BarrierConns: 64,
		MayLoseLocks: true,
		BatchLimit:   pipelinedWrites,
		maxAge:       6 * time.Second,
		Settings:     cockroachSettings,
		// One pass of the background counting job takes an estimated 1.5 s across regions. Other nodes wait for
		// about three passes before they assume that the job has stalled and take over its slots.
		TakeOverAfter: 5 * time.Second,
	}
}

// scanCommitTimestamp parses a CockroachDB timestamp of the form "<nanoseconds since 1970>.<logical counter>". It
// rounds the time up to the next microsecond.
func scanCommitTimestamp(row pgx.Row) (time.Time, error) {
	var text string
	if err := row.Scan(&text); err != nil {
		return time.Time{}, err
	}

	wall, _, _ := strings.Cut(text, ".")
	nanos, err := strconv.ParseInt(wall, 10, 64)
	if err != nil {
		return time.Time{}, fmt.Errorf("%q is not a hybrid logical time", text)
	}

	t := time.Unix(0, nanos).UTC()
	return t.Truncate(time.Microsecond).Add(time.Microsecond), nil
}

// customPlans is the plan_cache_mode that plans each query with its parameter values. CockroachDB
// needs the slot's value to query only the region that stores the slot.
const customPlans = "force_custom_plan"

func cockroachSettings(kind PoolKind, t Timeouts) map[string]string {
	settings := map[string]string{"application_name": string(kind)}
	if kind != PoolWrite || guard.SessionLimits {
		settings = limitsOf(kind, t)
	}

	settings["plan_cache_mode"] = customPlans
	return settings
}

// CockroachDB replicates a statement's writes in the background ("pipelining"), but only up to a limit of key-value
// pairs. A larger statement is slower, because it blocks until its writes are replicated.
const (
	pipelinedByDefault = 128  // key-value pairs of one statement
	pipelinedTarget    = 2048 // enough for 512 writes
	pairsPerWrite      = 4    // the row, and the deleted and inserted secondary index entries

	// PipelineSetting is the cluster setting that limits the pipelined writes of one statement.
	PipelineSetting = "kv.transaction.write_pipelining.max_batch_size"
	// LegacyPipelineSetting is the name of PipelineSetting in older CockroachDB versions.
	LegacyPipelineSetting = "kv.transaction.write_pipelining_max_batch_size"
	// PipelineAdvice raises CockroachDB's limit on pipelined writes, which allows larger batches. An
	// operator runs it in the system tenant.
	PipelineAdvice = "SET CLUSTER SETTING " + PipelineSetting + " = 2048"

	// ShowClusterSetting, followed by a name, reads a CockroachDB cluster setting.
	ShowClusterSetting = "SHOW CLUSTER SETTING "
)

// pipelinedWrites returns how many writes fit in a transaction under CockroachDB's limit on pipelined
// writes. It assumes the default limit if the database user may not read that cluster setting.
func pipelinedWrites(ctx context.Context, db queryer) (limit int, advice string) {
	pairs := int64(pipelinedByDefault)
	for _, name := range []string{PipelineSetting, LegacyPipelineSetting} {
		var text string // a string accepts any column type
		if err := db.QueryRow(ctx, ShowClusterSetting+name, pgx.QueryExecModeSimpleProtocol).Scan(&text); err != nil {
			continue
		}

		if n, err := strconv.ParseInt(text, 10, 64); err == nil && n >= 0 {
			pairs = n
			break
		}
	}

	switch {
	case pairs == 0: // no limit
		return math.MaxInt, ""
	case pairs < pipelinedTarget:
		advice = PipelineAdvice
	}
	return int(max(pairs/pairsPerWrite, 1)), advice
}
