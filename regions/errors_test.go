package regions

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap/zapcore"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	peerv1 "likewise/proto/likewise/peer/v1"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/auth"
	"likewise/regions/internal/countcache"
	"likewise/regions/internal/rpc"
	"likewise/storage"
)

var errDriver = errors.New(`FATAL: password authentication failed for user "likewise" at 10.0.0.1 (SQLSTATE 28P01)`)

// Every domain error, and what a caller is told of it.
func TestErrorsOnTheWire(t *testing.T) {
	t.Parallel()
	retry := func(d time.Duration) proto.Message { return &likewisev1.RetryAfter{Delay: durationpb.New(d)} }
	for name, c := range map[string]struct {
		err    error
		code   connect.Code
		detail proto.Message
		header string
	}{
		"version mismatch": {
			err:    &storage.VersionMismatchError{Current: storage.State{Reaction: storage.Dislike, Version: 7}},
			code:   connect.CodeFailedPrecondition,
			detail: &likewisev1.VersionMismatch{Reaction: likewisev1.Reaction_DISLIKE, Version: 7},
		},
		"version mismatch, no reaction": {
			err:    &storage.VersionMismatchError{},
			code:   connect.CodeFailedPrecondition,
			detail: &likewisev1.VersionMismatch{Reaction: likewisev1.Reaction_NONE},
		},
		"video disabled": {
			err:    &storage.VideoStateError{State: storage.VideoDisabled},
			code:   connect.CodeFailedPrecondition,
			detail: &likewisev1.VideoNotActive{State: likewisev1.VideoState_DISABLED},
		},
		"video deleted": {
			err:    &storage.VideoStateError{State: storage.VideoDeleted},
			code:   connect.CodeFailedPrecondition,
			detail: &likewisev1.VideoNotActive{State: likewisev1.VideoState_DELETED},
		},
		"read of a deleted video": {
			err:    &storage.VideoDeletedError{},
			code:   connect.CodeNotFound,
			detail: &likewisev1.VideoNotActive{State: likewisev1.VideoState_DELETED},
		},
		"video state unsettled": {
			err:    &storage.UnsettledError{Cause: errDriver},
			code:   connect.CodeUnavailable,
			detail: &likewisev1.OutcomeUnknown{},
		},
		"video state unsettled at the deadline": {
			err:    &storage.UnsettledError{Cause: rpc.ErrTimeout},
			code:   connect.CodeUnavailable,
			detail: &likewisev1.OutcomeUnknown{},
		},
		"key reused": {
			err:    &storage.KeyReusedError{Key: "k1"},
			code:   connect.CodeAlreadyExists,
			detail: &likewisev1.IdempotencyKeyReused{IdempotencyKey: "k1"},
		},
		"overloaded": {
			err:    &storage.OverloadedError{RetryAfter: 1500 * time.Millisecond},
			code:   connect.CodeResourceExhausted,
			detail: retry(1500 * time.Millisecond),
			header: "2",
		},
		"database unavailable": {
			err:    &storage.UnavailableError{RetryAfter: time.Second, Cause: errDriver},
			code:   connect.CodeUnavailable,
			detail: retry(time.Second),
			header: "1",
		},
		"database unavailable until the deadline": {
			err:    &storage.UnavailableError{Cause: context.DeadlineExceeded},
			code:   connect.CodeUnavailable,
			detail: retry(storage.RetryAfter),
			header: "1",
		},
		"closing":         {err: storage.ErrClosing, code: connect.CodeUnavailable, detail: retry(storage.RetryAfter), header: "1"},
		"database moved":  {err: storage.ErrStaleMap, code: connect.CodeUnavailable, detail: retry(storage.RetryAfter), header: "1"},
		"counts too old":  {err: &countcache.StaleError{Cause: errDriver}, code: connect.CodeUnavailable, detail: retry(storage.RetryAfter), header: "1"},
		"outcome unknown": {err: fmt.Errorf("%w: %w", storage.ErrOutcomeUnknown, errDriver), code: connect.CodeUnavailable, detail: &likewisev1.OutcomeUnknown{}},
		"unknown at the deadline": {
			err:  fmt.Errorf("%w: %w", storage.ErrOutcomeUnknown, context.DeadlineExceeded),
			code: connect.CodeUnavailable, detail: &likewisev1.OutcomeUnknown{},
		},
		"leaving":           {err: rpc.ErrDraining, code: connect.CodeUnavailable, detail: &peerv1.Leaving{}},
		"stale map":         {err: &rpc.StaleMapError{Epoch: 3}, code: connect.CodeFailedPrecondition, detail: &peerv1.StaleMap{TopologyEpoch: 3}},
		"invalid":           {err: errBadToken, code: connect.CodeInvalidArgument},
		"unauthenticated":   {err: &auth.UnauthenticatedError{Message: "the token is expired"}, code: connect.CodeUnauthenticated},
		"permission denied": {err: &auth.PermissionDeniedError{Message: "this call needs a scope"}, code: connect.CodePermissionDenied},
		"caller gone":       {err: fmt.Errorf("read: %w", context.Canceled), code: connect.CodeCanceled},
		"deadline":          {err: fmt.Errorf("read: %w", rpc.ErrTimeout), code: connect.CodeDeadlineExceeded},
		"anything else":     {err: errDriver, code: connect.CodeInternal},
		"another's answer":  {err: connect.NewWireError(connect.CodeInvalidArgument, errDriver), code: connect.CodeInternal},
		"a transport error": {err: connect.NewError(connect.CodeUnavailable, errDriver), code: connect.CodeInternal},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got := rpc.ToConnect(fmt.Errorf("set reaction to %q: %w", "cat", c.err))
			require.Equal(t, c.code, got.Code())
			require.NotEmpty(t, got.Message())
			require.NotContains(t, got.Message(), "SQLSTATE")
			require.NotContains(t, got.Message(), "10.0.0.1")
			require.NotContains(t, got.Message(), `"cat"`)
			require.Equal(t, c.header, got.Meta().Get("Retry-After"))
			if c.detail == nil {
				require.Empty(t, got.Details())
				return
			}
			require.Len(t, got.Details(), 1)
			detail, err := got.Details()[0].Value()
			require.NoError(t, err)
			require.True(t, proto.Equal(c.detail, detail), "%v", detail)
		})
	}
}

// What one node maps, another reads as the same.
func TestErrorsBetweenNodesComeBackAsTheyWere(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]error{
		"version mismatch": &storage.VersionMismatchError{Current: storage.State{Reaction: storage.Like, Version: 7}},
		"video disabled":   &storage.VideoStateError{State: storage.VideoDisabled},
		"video deleted":    &storage.VideoStateError{State: storage.VideoDeleted},
		"a deleted video":  &storage.VideoDeletedError{},
		"key reused":       &storage.KeyReusedError{Key: "k1"},
		"overloaded":       &storage.OverloadedError{RetryAfter: time.Second},
		"unavailable":      &storage.UnavailableError{RetryAfter: time.Second, Cause: errors.New("the peer cannot reach the database")},
		"leaving":          rpc.ErrDraining,
		"stale map":        &rpc.StaleMapError{Epoch: 3},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Equal(t, want, rpc.FromPeer(rpc.ToConnect(want)))
			require.Equal(t, want, rpc.FromItemError(rpc.ToItemError(rpc.ToConnect(want))), "of one item of a call")
		})
	}
	for name, err := range map[string]error{
		"outcome unknown": storage.ErrOutcomeUnknown,
		"a panic":         rpc.ErrPanic,
		"a deadline":      context.DeadlineExceeded,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.ErrorIs(t, rpc.FromPeer(rpc.ToConnect(err)), storage.ErrOutcomeUnknown)
			require.ErrorIs(t, rpc.FromItemError(rpc.ToItemError(rpc.ToConnect(err))), storage.ErrOutcomeUnknown)
		})
	}
}

// Headers that say what a detail says, for those who know HTTP.
func TestHeadersOfErrors(t *testing.T) {
	t.Parallel()
	mismatch := rpc.ToConnect(&storage.VersionMismatchError{Current: storage.State{Reaction: storage.Like, Version: 7}})
	require.Equal(t, `"7"`, mismatch.Meta().Get("ETag"))
	require.Equal(t, "Bearer", rpc.ToConnect(&auth.UnauthenticatedError{Message: "the token is expired"}).Meta().Get("WWW-Authenticate"))
	require.Empty(t, rpc.ToConnect(&auth.PermissionDeniedError{Message: "this call needs a scope"}).Meta(), "another token would not help by itself")
}

// What a later version refuses a write for, it surely refuses.
func TestAStateThatOnlyAnotherNodeKnows(t *testing.T) {
	t.Parallel()
	refusal := rpc.NewError(rpc.Problem{Code: connect.CodeFailedPrecondition}, "no", &likewisev1.VideoNotActive{State: 9})
	require.Equal(t, &storage.VideoStateError{State: storage.VideoDisabled}, rpc.FromPeer(refusal))
}

func TestAFailureIsLoggedOnceAndWhole(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1")
	n.store.BeforeSet = func(context.Context, storage.Set) error { return &storage.UnavailableError{Cause: errDriver} }
	_, err := n.as(t, "alice").SetReaction(t.Context(), like("cat"))
	requireOnlyCode(t, connect.CodeUnavailable, err)
	logged := n.logs.FilterMessage("call failed").All()
	require.Len(t, logged, 1)
	require.Contains(t, logged[0].ContextMap()["error"], "SQLSTATE 28P01")
}

// R54: what is refused for load costs no more than an answer: it is sent in one piece,
// the connection goes on, and nothing is logged that an operator keeps.
func TestARefusalForLoadIsCheap(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1")
	n.store.BeforeSet = func(context.Context, storage.Set) error {
		return &storage.OverloadedError{RetryAfter: 1500 * time.Millisecond}
	}
	conn, err := dialerOf(t)(t.Context(), "tcp", n.FrontAddr())
	require.NoError(t, err)
	defer conn.Close()
	require.NoError(t, conn.SetDeadline(time.Now().Add(20*time.Second)))
	answers, token := bufio.NewReader(conn), mint(t, "alice")
	const calls = 2
	for range calls {
		const body = `{"videoId":"cat","reaction":"LIKE"}`
		_, err := fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s",
			setProcedure, token, len(body), body)
		require.NoError(t, err)
		resp, err := http.ReadResponse(answers, nil)
		require.NoError(t, err)
		said, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		require.Equal(t, http.StatusTooManyRequests, resp.StatusCode, "%s", said)
		require.Equal(t, "2", resp.Header.Get("Retry-After"))
		require.EqualValues(t, len(said), resp.ContentLength, "in one piece")
	}
	logged := n.logs.FilterMessage("call failed").All()
	require.Len(t, logged, calls)
	for _, entry := range logged {
		require.Equal(t, zapcore.DebugLevel, entry.Level)
	}
}
