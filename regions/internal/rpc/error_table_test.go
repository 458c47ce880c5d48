package rpc

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	peerv1 "likewise/proto/likewise/peer/v1"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/auth"
	"likewise/regions/internal/countcache"
	"likewise/regions/internal/watch"
	"likewise/storage"
)

var errDriver = errors.New(`FATAL: password authentication failed for user "likewise" at 10.0.0.1 (SQLSTATE 28P01)`)

// errorCase pairs an internal error with the code, HTTP status, slug and detail that a client must receive for
// it.
type errorCase struct {
	err    error
	code   connect.Code
	status int
	slug   string
	detail proto.Message // the first detail, or nil
}

// errorCases has at least one case for each row of errorTable.
func errorCases() map[string]errorCase {
	const (
		unavailable  = connect.CodeUnavailable
		precondition = connect.CodeFailedPrecondition
		exhausted    = connect.CodeResourceExhausted
	)
	unknown, soon, minute := &likewisev1.OutcomeUnknown{}, retryAfter(250*time.Millisecond), retryAfter(time.Minute)
	deleted, disabled := &likewisev1.VideoNotActive{State: likewisev1.VideoState_DELETED}, &likewisev1.VideoNotActive{State: likewisev1.VideoState_DISABLED}
	mismatch := &storage.VersionMismatchError{Current: storage.State{Reaction: storage.Dislike, Version: 7}}
	limit := &storage.LimitError{Limit: storage.LimitBytes, RetryAfter: time.Second}
	at := &timestamppb.Timestamp{Seconds: 7}
	return map[string]errorCase{
		"unsettled video state":      {&storage.UnsettledError{Cause: ErrTimeout}, unavailable, 503, "outcome-unknown", unknown},
		"outcome unknown":            {errors.Join(storage.ErrOutcomeUnknown, errDriver), unavailable, 503, "outcome-unknown", unknown},
		"unknown at the deadline":    {errors.Join(storage.ErrOutcomeUnknown, ErrTimeout), unavailable, 503, "outcome-unknown", unknown},
		"unknown, then rejected":     {errors.Join(storage.ErrOutcomeUnknown, mismatch), unavailable, 503, "outcome-unknown", unknown},
		"version mismatch":           {mismatch, precondition, 412, "version-mismatch", &likewisev1.VersionMismatch{Reaction: likewisev1.Reaction_DISLIKE, Version: 7}},
		"mismatch without reaction":  {&storage.VersionMismatchError{}, precondition, 412, "version-mismatch", &likewisev1.VersionMismatch{Reaction: likewisev1.Reaction_NONE}},
		"write to a deleted video":   {&storage.VideoStateError{State: storage.VideoDeleted}, precondition, 410, "video-not-active", deleted},
		"write to a disabled video":  {&storage.VideoStateError{State: storage.VideoDisabled}, precondition, 409, "video-not-active", disabled},
		"read of a deleted video":    {&storage.VideoDeletedError{}, connect.CodeNotFound, 410, "video-not-active", deleted},
		"key reused":                 {&storage.KeyReusedError{Key: "k1"}, connect.CodeAlreadyExists, 422, "idempotency-key-reused", &likewisev1.IdempotencyKeyReused{IdempotencyKey: "k1"}},
		"cursor expired":             {&storage.CursorExpiredError{Oldest: at.AsTime()}, connect.CodeOutOfRange, 410, "cursor-expired", &likewisev1.CursorExpired{OldestTime: at}},
		"cursor rewound":             {&storage.CursorRewoundError{AsOf: at.AsTime()}, precondition, 409, "cursor-rewound", &likewisev1.CursorRewound{AsOf: at}},
		"invalid cursor":             {storage.ErrInvalidCursor, connect.CodeInvalidArgument, 400, "invalid-request", nil},
		"limit exceeded":             {limit, exhausted, 429, "limit-exceeded", &likewisev1.LimitExceeded{Limit: "bytes", RetryAfter: durationpb.New(time.Second)}},
		"overloaded":                 {&storage.OverloadedError{RetryAfter: time.Minute}, exhausted, 429, "overloaded", minute},
		"database down":              {&storage.UnavailableError{RetryAfter: time.Minute, Cause: errDriver}, unavailable, 503, "unavailable", minute},
		"database down too long":     {&storage.UnavailableError{Cause: ErrTimeout}, unavailable, 503, "unavailable", soon},
		"stale counts":               {&countcache.StaleError{Cause: errDriver}, unavailable, 503, "unavailable", soon},
		"too many streams of node":   {watch.ErrNodeFull, exhausted, 429, "overloaded", minute},
		"too many streams of client": {watch.ErrClientFull, exhausted, 429, "overloaded", minute},
		"login service down":         {auth.ErrKeysUnavailable, unavailable, 503, "unavailable", soon},
		"committer closing":          {storage.ErrClosing, unavailable, 503, "unavailable", soon},
		"slots moved":                {storage.ErrStaleMap, unavailable, 503, "unavailable", soon},
		"peer draining":              {ErrDraining, unavailable, 503, "unavailable", &peerv1.Leaving{}},
		"peer has a newer map":       {&StaleMapError{Epoch: 3}, precondition, 500, "internal", &peerv1.StaleMap{TopologyEpoch: 3}},
		"invalid":                    {errBadReaction, connect.CodeInvalidArgument, 400, "invalid-request", nil},
		"unauthenticated":            {&auth.UnauthenticatedError{Message: "no token"}, connect.CodeUnauthenticated, 401, "unauthenticated", nil},
		"permission denied":          {&auth.PermissionDeniedError{Message: "no scope"}, connect.CodePermissionDenied, 403, "permission-denied", nil},
		"canceled":                   {context.Canceled, connect.CodeCanceled, 499, "canceled", nil},
		"deadline":                   {ErrTimeout, connect.CodeDeadlineExceeded, 504, "deadline-exceeded", nil},
		"failure before the write":   {&NothingChangedError{errDriver}, connect.CodeInternal, 500, "internal", &likewisev1.NothingChanged{}},
		"any other error":            {errDriver, connect.CodeInternal, 500, "internal", nil},
		"a panic":                    {ErrPanic, connect.CodeInternal, 500, "internal", nil},
		"another server's error":     {connect.NewWireError(connect.CodeInvalidArgument, errDriver), connect.CodeInternal, 500, "internal", nil},
		"a transport error":          {connect.NewError(unavailable, errDriver), connect.CodeInternal, 500, "internal", nil},
	}
}

// rowOf returns the index of the row that ToConnect uses for err, or -1.
func rowOf(err error) int {
	return slices.IndexFunc(errorTable, func(row errorRow) bool {
		_, matched := row.encode(err)
		return matched != nil
	})
}

func TestErrorTableHasACaseForEachRow(t *testing.T) {
	t.Parallel()
	tested := make(map[int]bool)
	for _, c := range errorCases() {
		tested[rowOf(c.err)] = true
	}
	for i, row := range errorTable {
		require.True(t, tested[i], "add a case to errorCases for row %d (%s)", i, row.message)
	}
}

func TestToConnectMapsEachErrorToCodeStatusAndDetail(t *testing.T) {
	t.Parallel()
	for name, c := range errorCases() {
		public := ToConnect(fmt.Errorf("set reaction to %q: %w", "cat", c.err))
		require.Equal(t, c.code, public.Code(), name)
		require.Equal(t, c.status, ProblemOf(public).Status, name)
		require.Equal(t, c.slug, ProblemOf(public).Slug, name)
		require.NotEmpty(t, public.Message(), name)
		require.NotRegexp(t, `SQLSTATE|10\.0\.0\.1|"cat"`, public.Message(), "%s: the message reveals the cause", name)
		if c.detail == nil {
			require.Empty(t, public.Details(), name)
			continue
		}
		detail, err := public.Details()[0].Value()
		require.NoError(t, err, name)
		require.True(t, proto.Equal(c.detail, detail), "%s: %v", name, detail)
	}
}

// A database that denies a privilege is reachable, and a panic can follow a commit.
func TestToConnectGuessesNoCauseAndNoOutcome(t *testing.T) {
	t.Parallel()
	denied := &storage.UnavailableError{Cause: errors.New("permission denied for table slots (SQLSTATE 42501)")}
	require.Contains(t, ToConnect(denied).Message(), "the database is unavailable")
	require.Contains(t, ToConnect(ErrPanic).Message(), "may or may not have been applied")
}

func TestToConnectSetsHeaders(t *testing.T) {
	t.Parallel()
	for err, want := range map[error]http.Header{
		&storage.VersionMismatchError{Current: storage.State{Version: 7}}: {"Etag": {`"7"`}},
		&storage.OverloadedError{RetryAfter: 1500 * time.Millisecond}:     {"Retry-After": {"2"}},
		&storage.LimitError{RetryAfter: time.Minute}:                      {"Retry-After": {"60"}},
		storage.ErrClosing:            {"Retry-After": {"1"}},
		storage.ErrOutcomeUnknown:     {},
		&auth.UnauthenticatedError{}:  {"Www-Authenticate": {"Bearer"}},
		&auth.PermissionDeniedError{}: {},
	} {
		require.Equal(t, want, ToConnect(err).Meta(), "%T", err)
	}
}

// A client must get the same error whether the error arose on the node that it called, or on a peer to which that
// node forwarded the request. The test skips errors that are not passed on from a peer, such as a timeout.
func TestFromPeerPreservesErrorThatClientSees(t *testing.T) {
	t.Parallel()
	for name, c := range errorCases() {
		if row := rowOf(c.err); row < 0 || errorTable[row].decode == nil {
			continue
		}
		want := ToConnect(c.err)
		got := ToConnect(FromPeer(want))
		require.True(t, proto.Equal(ToItemError(want), ToItemError(got)), "%s: %v", name, got)
		require.Equal(t, ProblemOf(want), ProblemOf(got), name)
		require.Equal(t, want.Meta(), got.Meta(), name)
	}
}

func TestFromPeerReportsUnknownOutcomeIfErrorHasNoDetail(t *testing.T) {
	t.Parallel()
	for name, c := range errorCases() {
		if c.detail != nil {
			continue
		}
		require.ErrorIs(t, FromPeer(ToConnect(c.err)), storage.ErrOutcomeUnknown, name)
		var want error = errPeerFailed
		if c.code == connect.CodeDeadlineExceeded {
			want = ErrPeerTimeout
		}
		require.Equal(t, want, FromPeer(ToConnect(&NothingChangedError{c.err})), name)
	}
}

func TestFromPeerDecodesErrorsFromPeerWithDifferentSoftwareVersion(t *testing.T) {
	t.Parallel()
	decode := func(code connect.Code, detail proto.Message) error {
		return FromPeer(NewError(Problem{Code: code}, "another message", detail))
	}
	require.Equal(t, &storage.VideoStateError{State: storage.VideoDisabled}, decode(connect.CodeFailedPrecondition, &likewisev1.VideoNotActive{State: 9}))
	require.ErrorIs(t, decode(connect.CodeFailedPrecondition, &likewisev1.VersionMismatch{Reaction: 9}), storage.ErrOutcomeUnknown)
	require.Equal(t, errPeerUnknown, decode(connect.CodeUnavailable, &likewisev1.OutcomeUnknown{}))
	require.Equal(t, ErrDraining, decode(connect.CodeUnavailable, &peerv1.Leaving{}))
	require.ErrorAs(t, decode(connect.CodeUnavailable, retryAfter(0)), new(*storage.UnavailableError))
	require.ErrorAs(t, decode(connect.CodeResourceExhausted, retryAfter(0)), new(*storage.OverloadedError))
}
