package sqldb

import (
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"
)

// fakeQuerier maps the suffix of a query to the query's result. All other queries fail.
type fakeQuerier map[string]string

func (a fakeQuerier) QueryRow(_ context.Context, sql string, _ ...any) pgx.Row {
	for suffix, text := range a {
		if strings.HasSuffix(sql, suffix) {
			return fakeRow{text: text}
		}
	}
	return fakeRow{err: &pgconn.PgError{Code: "42501"}}
}

type fakeRow struct {
	text string
	err  error
}

func (a fakeRow) Scan(into ...any) error {
	*into[0].(*string) = a.text //nolint:forcetypeassert // one column of text is read
	return a.err
}

func TestCockroachBatchLimitFollowsPipelineSetting(t *testing.T) {
	t.Parallel()
	const older = "kv.transaction.write_pipelining_max_batch_size"
	for name, c := range map[string]struct {
		db     fakeQuerier
		limit  int
		advice string
	}{
		"the default":                     {fakeQuerier{PipelineSetting: "128"}, 32, PipelineAdvice},
		"an older release":                {fakeQuerier{older: "256"}, 64, PipelineAdvice},
		"the newer name takes precedence": {fakeQuerier{PipelineSetting: "4096", older: "128"}, 1024, ""},
		"raised as advised":               {fakeQuerier{PipelineSetting: "2048"}, 512, ""},
		"no limit":                        {fakeQuerier{PipelineSetting: "0"}, math.MaxInt, ""},
		"a very small limit":              {fakeQuerier{PipelineSetting: "3"}, 1, PipelineAdvice},
		"an unreadable setting":           {fakeQuerier{}, 32, PipelineAdvice},
		"an unparsable value":             {fakeQuerier{PipelineSetting: "plenty"}, 32, PipelineAdvice},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			limit, advice := pipelinedWrites(t.Context(), c.db)
			require.Equal(t, c.limit, limit)
			require.Equal(t, c.advice, advice)
		})
	}
	require.Equal(t, 512, pipelinedTarget/pairsPerWrite, "the advised setting fits the default batch limit")
}

func TestCockroachTimestampsAreRoundedUp(t *testing.T) {
	t.Parallel()
	at := func(micros int64) time.Time { return time.UnixMicro(micros).UTC() }
	for text, want := range map[string]time.Time{
		"1700000000000000000.0000000000": at(1700000000000001),
		"1700000000000000000.0000000007": at(1700000000000001),
		"1700000000000000001.0000000000": at(1700000000000001),
		"1700000000000000999.0000000000": at(1700000000000001),
		"1700000000000001000.0000000000": at(1700000000000002),
		"1700000000000000000":            at(1700000000000001),
	} {
		got, err := scanCommitTimestamp(fakeRow{text: text})
		require.NoError(t, err)
		require.Equal(t, want, got, text)
	}
	for _, text := range []string{"", "now", ".5", "170000000000000000000000000.0", "2026-11-30 10:15:07+00:00"} {
		_, err := scanCommitTimestamp(fakeRow{text: text})
		require.Error(t, err, text)
	}
	lost := errors.New("the connection broke")
	_, err := scanCommitTimestamp(fakeRow{err: lost})
	require.ErrorIs(t, err, lost)
}

// On both databases, sessions have timeouts and only the rights that their pool needs.
func TestSessionSettings(t *testing.T) { // R57
	t.Parallel()
	for _, d := range []*Traits{postgreSQL(), cockroachDB()} {
		t.Run(string(d.Name), func(t *testing.T) {
			t.Parallel()
			for _, r := range d.PoolKinds() {
				settings := d.Settings(r, DefaultTimeouts())
				require.Equal(t, string(r), settings["application_name"])
				require.NotEmpty(t, settings["statement_timeout"], r)
				reads := r == PoolRead || r == PoolFollower || r == poolProbe
				require.Equal(t, reads, settings["default_transaction_read_only"] == "on", r)
				require.Equal(t, !reads, settings["idle_in_transaction_session_timeout"] != "", r)
				require.Equal(t, !reads, settings["lock_timeout"] != "", r)
			}
			require.Equal(t, "1000", d.Settings(PoolFollower, DefaultTimeouts())["statement_timeout"])
			require.Equal(t, d.FollowerReads, slices.Contains(d.PoolKinds(), poolProbe))
		})
	}
	require.Equal(t, "force_custom_plan", cockroachDB().Settings(PoolWrite, DefaultTimeouts())["plan_cache_mode"], "a plan must know its slot to know its region")
}
