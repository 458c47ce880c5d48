package nodetest

import (
	"context"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/internal/testkit"
	"likewise/storage"
)

// R3
func TestSetReactionReturnsStateAndCounts(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		alice := startNode(t, "n1").as(t, "alice")
		resp, err := alice.SetReaction(t.Context(), like("cat"))
		require.NoError(t, err)
		require.Equal(t, likewisev1.Reaction_NONE, resp.GetPreviousReaction())
		require.Equal(t, likewisev1.Reaction_LIKE, resp.GetReaction())
		require.True(t, resp.GetChanged())
		require.EqualValues(t, 1, resp.GetCounts().GetLikes())
		require.True(t, resp.GetCountsIncludeChange())

		committed := time.Now()
		time.Sleep(time.Millisecond)
		counts, err := alice.GetCounts(t.Context(), &likewisev1.GetCountsRequest{VideoId: "cat", ConsistencyToken: resp.GetConsistencyToken()})
		require.NoError(t, err)
		require.EqualValues(t, 1, counts.GetCounts().GetLikes())
		require.True(t, counts.GetCounts().GetAsOf().AsTime().After(committed))

		resp, err = alice.SetReaction(t.Context(), &likewisev1.SetReactionRequest{VideoId: "cat", Reaction: likewisev1.Reaction_NONE})
		require.NoError(t, err)
		require.Zero(t, resp.GetCounts().GetLikes(), "the counts include the undo")
		require.True(t, resp.GetCountsIncludeChange())
	})
}

func TestUnreadableCountsFailReadsButNotWrites(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1")
		n.store.BeforeCount = func(context.Context) error { return testkit.ErrDatabaseDown }
		alice := n.as(t, "alice")
		resp, err := alice.SetReaction(t.Context(), like("cat"))
		require.NoError(t, err)
		require.True(t, resp.GetChanged())
		require.Nil(t, resp.GetCounts())
		require.False(t, resp.GetCountsIncludeChange())

		_, err = alice.GetCounts(t.Context(), &likewisev1.GetCountsRequest{VideoId: "cat", MaxStaleness: durationpb.New(time.Second)})
		public := requireCode(t, connect.CodeUnavailable, err)
		require.NotContains(t, public.Message(), "10.0.0.1", "the error reveals the database's address")
		detailOf[*likewisev1.RetryAfter](t, public)
	})
}

func TestDeadlineIsClientTimeoutOrDefaultUpToMaxDeadline(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1", func(cfg *Config, _ *Deps) { cfg.Deadline, cfg.MaxDeadline = 3*time.Minute, 6*time.Minute })
		remaining := make(chan time.Duration, 1)
		n.store.BeforeGet = func(ctx context.Context) error {
			deadline, _ := ctx.Deadline()
			remaining <- time.Until(deadline)
			return nil
		}
		for clientTimeout, want := range map[time.Duration]time.Duration{
			0: 3 * time.Minute, time.Minute: time.Minute, 5 * time.Minute: 5 * time.Minute, time.Hour: 6 * time.Minute,
		} {
			ctx := t.Context()
			if clientTimeout > 0 {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, clientTimeout)
				t.Cleanup(cancel)
			}
			_, err := n.as(t, "alice").GetReaction(ctx, &likewisev1.GetReactionRequest{VideoId: "cat"})
			require.NoError(t, err)
			require.InDelta(t, want.Seconds(), (<-remaining).Seconds(), 0.5, "the client's timeout is %s", clientTimeout)
		}
	})
}

func TestPanicFailsOnlyItsCall(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1")
		n.store.BeforeSet = func(context.Context, storage.Set) error { panic("secret text") }
		_, err := n.as(t, "alice").SetReaction(t.Context(), like("cat"))
		require.NotContains(t, requireCode(t, connect.CodeInternal, err).Message(), "secret text")
		logged := n.logs.FilterMessage("call panicked").All()
		require.Len(t, logged, 1)
		require.Contains(t, logged[0].ContextMap()["stack"], "SetReaction")
		metrics := n.metrics(t)
		require.Contains(t, metrics, "likewise_regions_panics_total 1")
		require.Contains(t, metrics, `likewise_regions_calls_total{code="internal",procedure="`+setProcedure+`"} 1`)

		_, err = n.as(t, "alice").GetReaction(t.Context(), &likewisev1.GetReactionRequest{VideoId: "cat"})
		require.NoError(t, err)
	})
}
