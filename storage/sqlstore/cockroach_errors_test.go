//go:build environments

package sqlstore_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/fakecockroach"
	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// A transient CockroachDB error or a broken connection during a write transaction only delays
// the caller. The write is applied once, and its result says so.
func TestCockroachWriteAppliesOnceUnderTransientErrors(t *testing.T) { // R20, R21
	t.Parallel()
	const insertChanges = "^INSERT INTO likewise.changes"
	for name, rule := range map[string]fakecockroach.Rule{
		"restart at the lock":                    {On: "^SELECT slot", Do: fakecockroach.Fail("40001")},
		"more restarts than immediate retries":   {On: "^SELECT slot", Do: fakecockroach.Fail("40001"), Times: 6},
		"restart among the writes":               {On: insertChanges, Do: fakecockroach.Fail("40001")},
		"restart at COMMIT":                      {On: "^COMMIT$", Do: fakecockroach.Fail("40001"), Times: 3},
		"ambiguous COMMIT that was applied":      {On: "^COMMIT$", Do: fakecockroach.Fail("40003"), Applied: true},
		"ambiguous COMMIT that was not applied":  {On: "^COMMIT$", Do: fakecockroach.Fail("40003")},
		"ambiguous result among the writes":      {On: insertChanges, Do: fakecockroach.Fail("40003")},
		"connection failure among the writes":    {On: insertChanges, Do: fakecockroach.FailAndClose("08006")},
		"draining at BEGIN":                      {On: "^BEGIN", Do: fakecockroach.FailAndClose("57P01")},
		"draining among the writes":              {On: insertChanges, Do: fakecockroach.FailAndClose("57P01")},
		"draining at COMMIT that was applied":    {On: "^COMMIT$", Do: fakecockroach.FailAndClose("57P01"), Applied: true},
		"canceled at the lock":                   {On: "^SELECT slot", Do: fakecockroach.Fail("57014")},
		"canceled at COMMIT that was applied":    {On: "^COMMIT$", Do: fakecockroach.Fail("57014"), Applied: true},
		"canceled at COMMIT, not applied":        {On: "^COMMIT$", Do: fakecockroach.Fail("57014")},
		"licence throttle at BEGIN":              {On: "^BEGIN", Do: fakecockroach.Fail("XXC02"), Times: 3},
		"licence throttle at the lock":           {On: "^SELECT slot", Do: fakecockroach.Fail("XXC02"), Times: 2},
		"uncategorised error":                    {On: "^SELECT slot", Do: fakecockroach.Fail("XXUUU"), Times: 2},
		"uncategorised error at COMMIT, applied": {On: "^COMMIT$", Do: fakecockroach.Fail("XXUUU"), Applied: true},
		"lock timeout":                           {On: "^SELECT slot", Do: fakecockroach.Fail("55P03"), Times: 2},
		"idle transaction ended":                 {On: insertChanges, Do: fakecockroach.FailAndClose("25P03")},
		"closed at BEGIN":                        {On: "^BEGIN", Do: fakecockroach.Close()},
		"reset at the lock":                      {On: "^SELECT slot", Do: fakecockroach.Reset()},
		"closed among the writes":                {On: insertChanges, Do: fakecockroach.Close()},
		"closed at COMMIT that was applied":      {On: "^COMMIT$", Do: fakecockroach.Close(), Applied: true},
		"reset at COMMIT that was applied":       {On: "^COMMIT$", Do: fakecockroach.Reset(), Applied: true},
		"reset at COMMIT that was not applied":   {On: "^COMMIT$", Do: fakecockroach.Reset()},
		"restart at SHOW COMMIT TIMESTAMP":       {On: "^SHOW COMMIT TIMESTAMP$", Do: fakecockroach.Fail("40001")},
		"closed at SHOW COMMIT TIMESTAMP":        {On: "^SHOW COMMIT TIMESTAMP$", Do: fakecockroach.Close()},
		"no connection at first":                 {On: "^CONNECT$", Do: fakecockroach.FailAndClose("57P01"), Times: 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e := onCockroach(t)
			s := open(t, e.url, oneWorker)
			write, first := conditionalWrite(t, s)
			script := e.Inject(rule)
			if rule.On == "^CONNECT$" {
				e.ResetAll()
			}

			got, err := s.Set(t.Context(), write)
			require.NoError(t, err)
			require.Equal(t, first.Version+1, got.Version)
			require.Equal(t, storage.Like, got.Previous)
			require.True(t, got.Changed)
			require.Positive(t, script.Hits())
			storagetest.Audit(t, e.direct)
		})
	}
}

// A persistent error fails the write by its deadline. The returned error says either that
// nothing was written or that the outcome is unknown.
func TestCockroachWriteReportsPersistentErrors(t *testing.T) { // R43
	t.Parallel()
	t.Run("a throttled cluster is unavailable", func(t *testing.T) {
		t.Parallel()
		e := onCockroach(t)
		s := open(t, e.url, oneWorker)
		write, _ := conditionalWrite(t, s)
		e.Inject(fakecockroach.Rule{On: "^BEGIN", Do: fakecockroach.Fail("XXC02"), Times: fakecockroach.Always})
		// The store returns UnavailableError only in the last 300 ms before the write's deadline. On a busy machine the
		// store can miss that window and return DeadlineExceeded, so the test retries.
		wait.Until(t, "the write is refused as unavailable", func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), 900*time.Millisecond)
			defer cancel()
			_, err := s.Set(ctx, write)
			_, unavailable := errors.AsType[*storage.UnavailableError](err)
			require.True(t, unavailable || errors.Is(err, context.DeadlineExceeded), "%v", err)
			return unavailable
		})
	})
	t.Run("the outcome stays unknown if its lookup fails", func(t *testing.T) {
		t.Parallel()
		e := onCockroach(t)
		s := open(t, e.url, oneWorker)
		write, _ := conditionalWrite(t, s)
		e.Inject(fakecockroach.Rule{On: "^COMMIT$", Do: fakecockroach.Fail("40003"), Applied: true})
		lookup := e.Inject(fakecockroach.Rule{On: "^BEGIN", Skip: 1, Do: fakecockroach.Fail("XXC02"), Times: fakecockroach.Always})
		defer lookup.Heal()
		ctx, cancel := context.WithCancel(t.Context())
		reply := setAsync(ctx, s, write)
		<-lookup.Triggered()
		cancel()
		require.ErrorIs(t, (<-reply).Err, storage.ErrOutcomeUnknown)
	})
}

// A write that would make a count negative fails, and increments the metric behind the alert
// LikewiseNegativeCountRefused.
func TestCockroachRefusedNegativeCountIsReported(t *testing.T) {
	t.Parallel()
	e, registry := onCockroach(t), prometheus.NewRegistry()
	s := e.open(t, func(c *sqlstore.Config) { c.Registerer = registry })
	requireSetAll(t, s, set("cat", "ann", storage.Like), set("dog", "ann", storage.Dislike))
	storagetest.Exec(t, storagetest.Conn(t, e.direct), "UPDATE counter_shards SET likes = 0, dislikes = 0")
	for _, video := range []storage.VideoID{"cat", "dog"} {
		before := metricSum(t, registry, "likewise_storage_refused_negatives_total")
		_, err := s.Set(t.Context(), set(video, "ann", storage.None))
		require.Error(t, err)
		require.Greater(t, metricSum(t, registry, "likewise_storage_refused_negatives_total"), before, video)
	}
}
