package rpc

import (
	"context"
	"errors"
	"net/http"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	peerv1 "likewise/proto/likewise/peer/v1"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/auth"
	"likewise/regions/internal/countcache"
	"likewise/regions/internal/watch"
	"likewise/storage"
)

// statusClientClosedRequest is nginx's status for a request that the client canceled.
const statusClientClosedRequest = 499

// Problems that several rows of errorTable share, or that other packages pass to NewError.
//
//nolint:gochecknoglobals // never modified
var (
	ProblemInvalid     = Problem{connect.CodeInvalidArgument, http.StatusBadRequest, "invalid-request", "The request is not valid"}
	ProblemCanceled    = Problem{connect.CodeCanceled, statusClientClosedRequest, "canceled", "The caller went away"}
	ProblemDeadline    = Problem{connect.CodeDeadlineExceeded, http.StatusGatewayTimeout, "deadline-exceeded", "The deadline was exceeded"}
	ProblemUnavailable = Problem{connect.CodeUnavailable, http.StatusServiceUnavailable, "unavailable", "The service is unavailable"}
	ProblemInternal    = Problem{connect.CodeInternal, http.StatusInternalServerError, "internal", "An internal error occurred"}

	problemOutcomeUnknown = Problem{connect.CodeUnavailable, http.StatusServiceUnavailable, "outcome-unknown", "The outcome is not known"}
	problemOverloaded     = Problem{connect.CodeResourceExhausted, http.StatusTooManyRequests, "overloaded", "The service is overloaded"}
)

// errorRow defines the public form of one domain error.
type errorRow struct {
	problem Problem
	// message is the text that the client reads. If it is empty, the client reads the domain error's own text.
	message string
	errorCodec
}

// errorTable has one row for each domain error. One error can wrap another, so the order matters:
// ToConnect uses the first row that matches.
var errorTable = []errorRow{ //nolint:gochecknoglobals // never modified
	// The call may have been applied. These rows come first, because their errors can wrap any other error.
	{
		problemOutcomeUnknown,
		"the video's state may or may not have changed; repeating the call is safe",
		withDetail(
			func(*storage.UnsettledError) *likewisev1.OutcomeUnknown { return &likewisev1.OutcomeUnknown{} },
			func(*likewisev1.OutcomeUnknown) error { return &storage.UnsettledError{Cause: errPeerUnknown} }),
	},
	{
		problemOutcomeUnknown,
		"outcome unknown; repeat with an idempotency key",
		sentinelAs(storage.ErrOutcomeUnknown, errPeerUnknown, &likewisev1.OutcomeUnknown{}),
	},

	// The state of the reaction or of the video forbids the call.
	{
		Problem{connect.CodeFailedPrecondition, http.StatusPreconditionFailed, "version-mismatch", "The reaction has another version"},
		"the reaction has another version; this error holds the current reaction and version",
		withDetail(encodeVersionMismatch, decodeVersionMismatch),
	},
	{
		Problem{connect.CodeFailedPrecondition, http.StatusGone, "video-not-active", "The video takes no reactions"},
		"the video takes no reactions",
		withDetail(encodeVideoState, decodeVideoState).onlyIf(isWriteToDeletedVideo),
	},
	{
		Problem{connect.CodeFailedPrecondition, http.StatusConflict, "video-not-active", "The video takes no reactions"},
		"the video takes no reactions",
		withDetail(encodeVideoState, decodeVideoState),
	},
	{
		Problem{connect.CodeNotFound, http.StatusGone, "video-not-active", "The video takes no reactions"},
		"the video is deleted",
		withDetail(
			func(*storage.VideoDeletedError) *likewisev1.VideoNotActive {
				return &likewisev1.VideoNotActive{State: likewisev1.VideoState_DELETED}
			},
			func(*likewisev1.VideoNotActive) error { return &storage.VideoDeletedError{} }),
	},
	{
		Problem{
			connect.CodeAlreadyExists, http.StatusUnprocessableEntity,
			"idempotency-key-reused", "The idempotency key was used for another request",
		},
		"the idempotency key was used with another reaction or expected version; use a new key",
		withDetail(
			func(e *storage.KeyReusedError) *likewisev1.IdempotencyKeyReused {
				return &likewisev1.IdempotencyKeyReused{IdempotencyKey: e.Key}
			},
			func(d *likewisev1.IdempotencyKeyReused) error {
				return &storage.KeyReusedError{Key: d.GetIdempotencyKey()}
			}),
	},

	// A reader of the change log cannot continue with its cursor.
	{
		Problem{connect.CodeOutOfRange, http.StatusGone, "cursor-expired", "The log no longer holds the next change"},
		"retention has deleted changes that the reader has not read; build the copy again, or start again at OLDEST",
		withDetail(
			func(e *storage.CursorExpiredError) *likewisev1.CursorExpired {
				return &likewisev1.CursorExpired{OldestTime: timestamppb.New(e.Oldest)}
			},
			func(d *likewisev1.CursorExpired) error {
				return &storage.CursorExpiredError{Oldest: d.GetOldestTime().AsTime()}
			}),
	},
	{
		Problem{connect.CodeFailedPrecondition, http.StatusConflict, "cursor-rewound", "The database has lost changes"},
		"a restore or failover has lost changes that the reader has seen; a reader with a copy must build it again",
		withDetail(
			func(e *storage.CursorRewoundError) *likewisev1.CursorRewound {
				return &likewisev1.CursorRewound{AsOf: timestamppb.New(e.AsOf)}
			},
			func(d *likewisev1.CursorRewound) error {
				return &storage.CursorRewoundError{AsOf: d.GetAsOf().AsTime()}
			}),
	},
	{
		ProblemInvalid,
		"cursor is damaged, or belongs to another database: send the cursor of the previous page unchanged",
		aboutCall(is(storage.ErrInvalidCursor)),
	},

	// Nothing was changed, and the client may retry later.
	{
		Problem{connect.CodeResourceExhausted, http.StatusTooManyRequests, "limit-exceeded", "The client has exceeded a limit"},
		"",
		withDetail(
			func(e *storage.LimitError) *likewisev1.LimitExceeded {
				return &likewisev1.LimitExceeded{Limit: string(e.Limit), RetryAfter: durationpb.New(e.RetryAfter)}
			},
			func(d *likewisev1.LimitExceeded) error {
				return &storage.LimitError{Limit: storage.Limit(d.GetLimit()), RetryAfter: d.GetRetryAfter().AsDuration()}
			}),
	},
	{
		problemOverloaded,
		"overloaded, nothing was changed; retry later",
		withDetail(
			func(e *storage.OverloadedError) *likewisev1.RetryAfter { return retryAfter(e.RetryAfter) },
			func(d *likewisev1.RetryAfter) error {
				return &storage.OverloadedError{RetryAfter: d.GetDelay().AsDuration()}
			}),
	},
	{
		ProblemUnavailable,
		"the database is unavailable, nothing was changed; retry later",
		withDetail(
			func(e *storage.UnavailableError) *likewisev1.RetryAfter { return retryAfter(e.RetryAfter) },
			func(d *likewisev1.RetryAfter) error {
				return &storage.UnavailableError{RetryAfter: d.GetDelay().AsDuration(), Cause: errPeerUnavailable}
			}),
	},
	{
		ProblemUnavailable,
		"counts this fresh are not available now; retry later, or allow older counts",
		withDetail(
			func(*countcache.StaleError) *likewisev1.RetryAfter { return retryAfter(storage.RetryAfter) },
			func(*likewisev1.RetryAfter) error { return &countcache.StaleError{Cause: errPeerUnavailable} }),
	},
	{ProblemUnavailable, auth.ErrKeysUnavailable.Error(), sentinel(auth.ErrKeysUnavailable, retryAfter(storage.RetryAfter))},
	{problemOverloaded, watch.ErrNodeFull.Error(), sentinel(watch.ErrNodeFull, retryAfter(time.Minute))},
	{problemOverloaded, watch.ErrClientFull.Error(), sentinel(watch.ErrClientFull, retryAfter(time.Minute))},
	{
		ProblemUnavailable,
		"this node is shutting down, nothing was changed; try another node",
		sentinel(storage.ErrClosing, retryAfter(storage.RetryAfter)),
	},
	{
		ProblemUnavailable,
		"the regions are being moved, nothing was changed; retry later",
		sentinel(storage.ErrStaleMap, retryAfter(storage.RetryAfter)),
	},

	// With these errors, a node rejects a forwarded call without executing it. Only the forwarding node sees
	// them.
	{ProblemUnavailable, "this node is draining", sentinel(ErrDraining, &peerv1.Leaving{})},
	{
		Problem{connect.CodeFailedPrecondition, ProblemInternal.Status, ProblemInternal.Slug, ProblemInternal.Title},
		"stale map",
		withDetail(
			func(e *StaleMapError) *peerv1.StaleMap { return &peerv1.StaleMap{TopologyEpoch: e.Epoch} },
			func(d *peerv1.StaleMap) error { return &StaleMapError{Epoch: d.GetTopologyEpoch()} }),
	},

	// These errors concern the call itself (its arguments, credentials or deadline), not a reaction or a video.
	{ProblemInvalid, "", aboutCall(asType[*InvalidError])},
	{
		Problem{connect.CodeUnauthenticated, http.StatusUnauthorized, "unauthenticated", "The caller is not authenticated"},
		"",
		aboutCall(asType[*auth.UnauthenticatedError]),
	},
	{
		Problem{connect.CodePermissionDenied, http.StatusForbidden, "permission-denied", "The caller lacks a permission"},
		"",
		aboutCall(asType[*auth.PermissionDeniedError]),
	},
	{ProblemCanceled, "the caller went away", aboutCall(is(context.Canceled))},
	{ProblemDeadline, "deadline exceeded, nothing was changed; allow more time, or try again", aboutCall(is(context.DeadlineExceeded))},
	{ProblemInternal, "internal error, nothing was changed", aboutCall(asType[*NothingChangedError])},
}

func encodeVersionMismatch(e *storage.VersionMismatchError) *likewisev1.VersionMismatch {
	return &likewisev1.VersionMismatch{Reaction: ReactionToProto(e.Current.Reaction), Version: e.Current.Version}
}

// decodeVersionMismatch converts the detail from a peer to a *storage.VersionMismatchError. It returns nil if
// the detail has a reaction value that this release does not know.
func decodeVersionMismatch(d *likewisev1.VersionMismatch) error {
	if reaction, err := ReactionFromProto(d.GetReaction()); err == nil {
		return &storage.VersionMismatchError{Current: storage.State{Reaction: reaction, Version: d.GetVersion()}}
	}
	return nil
}

func encodeVideoState(e *storage.VideoStateError) *likewisev1.VideoNotActive {
	return &likewisev1.VideoNotActive{State: VideoStateToProto(e.State)}
}

// decodeVideoState converts the detail from a peer to a *storage.VideoStateError. A peer with a newer release
// may send an unknown state. That state becomes storage.VideoDisabled, because the detail proves that the
// video rejects reactions.
func decodeVideoState(d *likewisev1.VideoNotActive) error {
	state, err := VideoStateFromProto(d.GetState())
	if err != nil {
		state = storage.VideoDisabled
	}
	return &storage.VideoStateError{State: state}
}

func isWriteToDeletedVideo(err error) bool {
	rejected, ok := errors.AsType[*storage.VideoStateError](err)
	return ok && rejected.State == storage.VideoDeleted
}

// retryAfter returns the error detail that tells a client how long to wait before a retry. If delay is not
// positive, it uses storage.RetryAfter.
func retryAfter(delay time.Duration) *likewisev1.RetryAfter {
	if delay <= 0 {
		delay = storage.RetryAfter
	}
	return &likewisev1.RetryAfter{Delay: durationpb.New(delay)}
}
