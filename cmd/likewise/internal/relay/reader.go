package relay

import (
	"context"
	"errors"
	"slices"
	"time"

	"connectrpc.com/connect"
	"github.com/cenkalti/backoff/v5"
	"go.uber.org/zap"
	"google.golang.org/protobuf/types/known/timestamppb"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/storage"
	"likewise/storage/failurelog"
)

// pollInterval is the pause after a page that reached the end of the log.
const pollInterval = 500 * time.Millisecond

// Position says where the next page begins.
type Position struct {
	Slots string `json:"slots"`
	// Time is the as-of of the last page: the pages so far hold every earlier change. Without a cursor, Time is the
	// start time, and zero means the oldest change.
	Time   time.Time `json:"time,omitzero"`
	Cursor string    `json:"cursor,omitempty"`
	// Now makes the first call start at the end of the log. If that call fails, the next call starts at Time,
	// so that the reader misses no change while it retries.
	Now bool `json:"-"`
}

func (p Position) isOldest() bool { return p.request().GetStart() == likewisev1.Start_OLDEST }

func (p Position) request() *likewisev1.ListChangesRequest {
	switch {
	case p.Cursor != "":
		return &likewisev1.ListChangesRequest{Cursor: p.Cursor}
	case p.Now:
		return &likewisev1.ListChangesRequest{Slots: p.Slots, Start: likewisev1.Start_NOW}
	case p.Time.IsZero():
		return &likewisev1.ListChangesRequest{Slots: p.Slots, Start: likewisev1.Start_OLDEST}
	default:
		return &likewisev1.ListChangesRequest{Slots: p.Slots, StartTime: timestamppb.New(p.Time)}
	}
}

// Reader reads the change log page by page. It is not safe for concurrent use.
type Reader struct {
	Client   likewisev1connect.ChangeServiceClient // must have a timeout
	Causes   []likewisev1.Cause                    // the causes to keep; empty keeps all changes
	Log      *zap.Logger
	Position Position // each page advances it
	CaughtUp bool     // the last page reached the end of the log

	started bool // a call has succeeded
}

// Next returns the changes of the next page, which may be empty. At the end of the log, Next first sleeps.
// It retries until ctx ends, unless a retry cannot help.
func (r *Reader) Next(ctx context.Context) (changes []*likewisev1.Change, err error) {
	if r.CaughtUp && !storage.Sleep(ctx, pollInterval) {
		return nil, ctx.Err()
	}

	err = retry(ctx, r.Log, "reading changes", func() (err error) {
		changes, err = r.Read(ctx)
		if r.isPermanent(err) {
			return backoff.Permanent(err)
		}
		return err
	})

	return changes, err
}

// Read is like Next, but calls the node once and does not sleep.
func (r *Reader) Read(ctx context.Context) ([]*likewisev1.Change, error) {
	request := r.Position.request()
	r.Position.Now = false

	page, err := r.Client.ListChanges(ctx, request)
	if err != nil {
		return nil, err
	}

	r.Position.Cursor = page.GetCursor()
	r.Position.Time = page.GetAsOf().AsTime()
	r.started = true
	r.CaughtUp = !page.GetMore()

	return slices.DeleteFunc(page.GetChanges(), func(c *likewisev1.Change) bool {
		return len(r.Causes) > 0 && !slices.Contains(r.Causes, c.GetCause())
	}), nil
}

func (r *Reader) isPermanent(err error) bool {
	switch connect.CodeOf(err) {
	case connect.CodeInvalidArgument, connect.CodeOutOfRange, connect.CodeFailedPrecondition:
		return true
	case connect.CodeUnauthenticated, connect.CodePermissionDenied, connect.CodeUnimplemented:
		// Before the first page, these codes mean a wrong flag. Later, a renewed token or a replaced node can end the error.
		return !r.started
	default:
		return false
	}
}

// rewoundTo reports whether err says that a restore has lost changes before the cursor. It returns the time from which
// the reader can continue.
func rewoundTo(err error) (time.Time, bool) {
	if refusal, ok := errors.AsType[*connect.Error](err); ok {
		for _, detail := range refusal.Details() {
			value, _ := detail.Value() // nil for a detail of a newer node
			if rewound, ok := value.(*likewisev1.CursorRewound); ok {
				return rewound.GetAsOf().AsTime(), true
			}
		}
	}
	return time.Time{}, false
}

// isUnusablePosition reports whether err says that a position has expired, is damaged, or belongs to another database.
func isUnusablePosition(err error) bool {
	code := connect.CodeOf(err)
	return code == connect.CodeOutOfRange || code == connect.CodeInvalidArgument
}

func newBackOff() *backoff.ExponentialBackOff {
	pauses := backoff.NewExponentialBackOff()
	pauses.MaxInterval = 40 * time.Second // with jitter, at most a minute
	return pauses
}

// retry calls attempt until it succeeds, it returns a [backoff.Permanent] error, or ctx ends.
func retry(ctx context.Context, log *zap.Logger, action string, attempt func() error) error {
	failures := failurelog.New(log, action+" failed: retrying", action+" works again")

	_, err := backoff.Retry(ctx, func() (struct{}, error) { return struct{}{}, attempt() },
		backoff.WithBackOff(newBackOff()), backoff.WithMaxElapsedTime(0),
		backoff.WithNotify(func(err error, _ time.Duration) { failures.Record(err) }))
	if err == nil {
		failures.End()
	}

	return err
}
