package storage

import (
	"context"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
)

// What is true of CockroachDB and otherwise on PostgreSQL stands in this file
// and in the files that end in .cockroach.sql, and nowhere else.
func cockroachDB() *dialect {
	return &dialect{
		name:          CockroachDB,
		begin:         "BEGIN ISOLATION LEVEL SERIALIZABLE",
		beginSnapshot: "BEGIN READ ONLY AS OF SYSTEM TIME follower_read_timestamp()",
		clock:         "SHOW COMMIT TIMESTAMP",
		scanClock:     scanCommitTimestamp,
		now:           "SELECT clock_timestamp()",
		unbounded:     "SET LOCAL statement_timeout = 0",
		lookup:        "LOOKUP ",
		followAt:      "follower_read_timestamp()",
		oneSlot:       true,
		gateways:      true,
		follows:       true,
		workers:       32,
		// A commit is answered after one quorum; its locks go after the second, which
		// makes it explicit.
		lockHold:     2,
		barrierSlots: 1,
		// On paper a head of another continent takes 0.8 s, and 256 heads of three
		// regions 113 s together: a barrier is to end within a caller's 5 s.
		barrierConns: 64,
		locksCanGo:   true,
		batchLimit:   pipelinedSets,
		maxAge:       6 * time.Second,
		settings:     cockroachSettings,
		metAnother:   cockroachMetAnother,
	}
}

// scanCommitTimestamp reads a hybrid logical time: nanoseconds since 1970, a
// point, and a counter. It is rounded up to the next microsecond.
func scanCommitTimestamp(row pgx.Row) (time.Time, error) {
	var text string
	if err := row.Scan(&text); err != nil {
		return time.Time{}, err
	}
	return parseHLC(text)
}

func parseHLC(text string) (time.Time, error) {
	wall, _, _ := strings.Cut(text, ".")
	nanos, ok := new(big.Int).SetString(wall, 10)
	if !ok || !nanos.IsInt64() {
		return time.Time{}, fmt.Errorf("%q is no hybrid logical time", text)
	}
	t := time.Unix(0, nanos.Int64()).UTC()
	return t.Truncate(time.Microsecond).Add(time.Microsecond), nil
}

// customPlans is a plan_cache_mode: with its values a plan knows in which region
// a slot's rows lie.
const customPlans = "force_custom_plan"

func cockroachSettings(r role) map[string]string {
	settings := map[string]string{"application_name": string(r)}
	if r != roleWrite || guardSessionLimits {
		settings = limitsOf(r)
	}
	settings["plan_cache_mode"] = customPlans
	return settings
}

// cockroachMetAnother lists what schema changes of several processes can meet.
func cockroachMetAnother(state string) bool {
	switch state {
	case "40001", "40003", "42P07", "42710", "23505":
		return true
	default:
		return false
	}
}

// CockroachDB replicates the writes of a statement while the next one runs, but
// only if they are few; a statement with more waits for its own quorum.
const (
	pipelinedByDefault = 128  // key-value pairs of one statement
	pipelinedWanted    = 2048 // as many as 512 sets have
	pairsOfASet        = 4    // its row, and entries of the secondary indexes that go and come

	pipelineSetting      = "kv.transaction.write_pipelining.max_batch_size"
	pipelineSettingOfOld = "kv.transaction.write_pipelining_max_batch_size"
	// pipelineAdvice is for an operator, in the system tenant.
	pipelineAdvice = "SET CLUSTER SETTING " + pipelineSetting + " = 2048"

	showClusterSetting = "SHOW CLUSTER SETTING "
)

// pipelinedSets reads the limit, by its name and by that of older releases. Who
// may not read it assumes the default.
func pipelinedSets(ctx context.Context, db queryer) (limit int, advice string) {
	pairs := int64(pipelinedByDefault)
	for _, name := range []string{pipelineSetting, pipelineSettingOfOld} {
		var text string // whatever type it is sent as
		if err := db.QueryRow(ctx, showClusterSetting+name, pgx.QueryExecModeSimpleProtocol).Scan(&text); err != nil {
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
	case pairs < pipelinedWanted:
		advice = pipelineAdvice
	}
	return int(max(pairs/pairsOfASet, 1)), advice
}
