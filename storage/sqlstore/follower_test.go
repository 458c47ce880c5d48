//go:build environments || faults

package sqlstore_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap/zaptest/observer"

	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/internal/counts"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// awaitFollowerCount polls the follower until it returns a count with an as-of after from.
func awaitFollowerCount(t *testing.T, s *sqlstore.Store, video storage.VideoID, from time.Time) storage.CountShards {
	t.Helper()
	var got storage.CountShards
	wait.Until(t, fmt.Sprintf("the follower answers as of a time after %s", from), func() bool {
		var err error
		got, err = s.CountShards(t.Context(), storage.Follower, video)
		return err == nil && got.AsOf.After(from)
	})
	return got
}

// followerFixture is a store that reads counts from a follower, with its metrics and its log.
type followerFixture struct {
	*sqlstore.Store
	url      string // connects to the primary directly
	registry *prometheus.Registry
	logs     *observer.ObservedLogs
}

// now reads the primary's clock, bypassing the proxy.
func (b followerFixture) now(t *testing.T) (now time.Time) {
	t.Helper()
	require.NoError(t, storagetest.Conn(t, b.url).QueryRow(t.Context(), "SELECT clock_timestamp()").Scan(&now))
	return now
}

// awaitState waits until the follower's state metric reports the state.
func (b followerFixture) awaitState(t *testing.T, state counts.FollowerState) {
	t.Helper()
	wait.Until(t, fmt.Sprintf("the follower becomes %s", state), func() bool { return b.metric(t, "likewise_storage_follower_state", state.String()) == 1 })
}

// metric returns the value of a gauge or counter. A non-empty label selects the series by its
// first label value.
func (b followerFixture) metric(t *testing.T, name, label string) float64 {
	t.Helper()
	families, err := b.registry.Gather()
	require.NoError(t, err)
	for _, family := range families {
		if family.GetName() != name {
			continue
		}
		for _, m := range family.GetMetric() {
			if label == "" || m.GetLabel()[0].GetValue() == label {
				// The metric is either a gauge or a counter, so one of the two terms is 0.
				return m.GetGauge().GetValue() + m.GetCounter().GetValue()
			}
		}
	}
	t.Fatalf("no metric %s of %q", name, label)
	return 0
}

// requireStatesLoggedOnce requires that the log names no state twice in a row.
func (b followerFixture) requireStatesLoggedOnce(t *testing.T) {
	t.Helper()
	var states []any
	for _, entry := range b.logs.All() {
		if state, ok := entry.ContextMap()["state"]; ok {
			states = append(states, state)
		}
	}
	require.NotEmpty(t, states)
	require.Equal(t, slices.Compact(slices.Clone(states)), states)
}
