package rpc

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime/debug"
	"sync"
	"time"

	"connectrpc.com/connect"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/internal/countcache"
	"likewise/storage"
	"likewise/storage/failurelog"
)

// The metric label "code" holds either a Connect error code or one of these values.
const (
	labelOK            = "ok"
	labelLimitExceeded = "limit_exceeded"
	labelProjectionLag = "projection_lag"
)

// failureGap is the time without a failed call that ends a series of failures. It exceeds the default deadline,
// because a write may fail only at its deadline.
const failureGap = 10 * time.Second

// Observer counts and logs the calls of a node. It is safe for concurrent use.
type Observer struct {
	log        *zap.Logger
	failures   *failurelog.Log
	latency    *prometheus.HistogramVec
	calls      *prometheus.CounterVec
	batchItems *prometheus.CounterVec
	panics     prometheus.Counter

	mu                        sync.Mutex
	firstFailure, lastFailure time.Time // of the latest series of failures
}

// NewObserver returns an Observer, and registers its metrics with reg unless reg is nil.
func NewObserver(log *zap.Logger, reg prometheus.Registerer) *Observer {
	metrics := promauto.With(reg)
	return &Observer{
		log:      log,
		failures: failurelog.New(log, "call failed", "calls have stopped failing"),
		latency: metrics.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "likewise_regions_call_seconds",
			Help:    "Time to serve a call, including forwarding. High: the database or the network to the home region is slow.",
			Buckets: []float64{.0001, .0003, .001, .002, .004, .008, .015, .03, .06, .1, .2, .5, 1, 2, 5},
		}, []string{"procedure"}),
		calls: metrics.NewCounterVec(prometheus.CounterOpts{
			Name: "likewise_regions_calls_total",
			Help: "Calls served, by code. A high share of unavailable or internal: users see errors. " +
				"Canceled includes calls that missed a client's own deadline of less than 0.9 s. " +
				"The code projection_lag means that a client asked for newer counts than asynchronous counting had.",
		}, []string{"procedure", "code"}),
		batchItems: metrics.NewCounterVec(prometheus.CounterOpts{
			Name: "likewise_regions_batch_items_total",
			Help: "Items of batch calls, by code. A high share of unavailable: clients get batches in which some items failed.",
		}, []string{"procedure", "code"}),
		panics: metrics.NewCounter(prometheus.CounterOpts{
			Name: "likewise_regions_panics_total",
			Help: "Calls that panicked. Every panic is a bug; the log has the stack trace.",
		}),
	}
}

// Observe is the Interceptor that counts a call and recovers from its panic. If the call fails,
// Observe logs the full error once, and returns the public error as a *connect.Error.
func (o *Observer) Observe(ctx context.Context, call *Call, next Handler) (err error) {
	call.Counted = true
	began := time.Now()
	label := connect.CodeInternal.String() // a panic leaves this label
	defer func() { o.count(call.Procedure, label, began) }()
	defer o.recoverPanic(ctx, call.Procedure, &err)

	err = next(ctx, call)
	if err == nil {
		label = labelOK
		o.failures.Record(nil)
		return nil
	}

	public := publicError(ctx, err)
	failure := classify(ctx, public, err)
	label = failure.label

	id := identify(ctx, public)
	o.logFailure(failure.level, err, zap.String("procedure", call.Procedure), zap.String("code", label), id)
	return public
}

// logFailure logs a failed call. An outage fails many calls, so warnings are summarized. Each internal error is logged.
func (o *Observer) logFailure(level zapcore.Level, err error, fields ...zap.Field) {
	if level >= zap.WarnLevel {
		o.extendFailures()
	}

	if level == zap.WarnLevel {
		o.failures.Record(err, fields...)
	} else if line := o.log.Check(level, "call failed"); line != nil {
		line.Write(append([]zap.Field{zap.Error(err)}, fields...)...)
	}
}

func (o *Observer) extendFailures() {
	o.mu.Lock()
	defer o.mu.Unlock()

	now := time.Now()
	if now.Sub(o.lastFailure) >= failureGap {
		o.firstFailure = now
	}
	o.lastFailure = now
}

// Failing returns how long the current series of failed calls has lasted, or 0. Clients' mistakes do not count.
func (o *Observer) Failing() time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()

	if time.Since(o.lastFailure) >= failureGap {
		return 0
	}
	return o.lastFailure.Sub(o.firstFailure)
}

// Count counts a request that was rejected before it reached Observe.
func (o *Observer) Count(procedure string, code connect.Code, began time.Time) {
	o.count(procedure, code.String(), began)
}

func (o *Observer) count(procedure, label string, began time.Time) {
	if procedure != likewisev1connect.ReactionServiceWatchCountsProcedure { // the client decides how long a watch lasts
		o.latency.WithLabelValues(procedure).Observe(time.Since(began).Seconds())
	}
	o.calls.WithLabelValues(procedure, label).Inc()
}

// CountPanic counts a panic that was recovered outside Observe.
func (o *Observer) CountPanic() { o.panics.Inc() }

// recoverPanic turns a handler's panic into an internal error in *err. Call it with defer. The exception is
// http.ErrAbortHandler: recoverPanic panics with it again, so that net/http aborts the response.
func (o *Observer) recoverPanic(ctx context.Context, procedure string, err *error) {
	switch reason := recover(); reason {
	case nil:
	case http.ErrAbortHandler:
		panic(reason) //nolint:forbidigo // net/http recovers from this panic
	default:
		o.CountPanic()
		public := ToConnect(ErrPanic)
		id := identify(ctx, public)
		o.log.Error("call panicked", zap.String("procedure", procedure), id, zap.Any("reason", reason), zap.ByteString("stack", debug.Stack()))
		*err = public
	}
}

// Recover turns a panic into an error that wraps ErrPanic, so that the process keeps running.
// Defer it in a goroutine that works for a call.
func Recover(err *error) {
	if reason := recover(); reason != nil {
		*err = fmt.Errorf("%w: %v\n%s", ErrPanic, reason, debug.Stack())
	}
}

// failureClass says how a failed call is counted and logged.
type failureClass struct {
	label string // the value of the label "code"
	level zapcore.Level
}

// classify returns the metric label and the log level for a failed call. Normally the label is the error code
// that the client gets. Failures that a client can cause on a healthy node, such as missing a very short
// deadline, get labels that raise no alert.
func classify(ctx context.Context, public *connect.Error, cause error) failureClass {
	code := public.Code()
	expired := errors.Is(cause, context.DeadlineExceeded) || errors.Is(cause, errPeerUnknown)
	_, limited := errors.AsType[*storage.LimitError](cause)

	switch {
	case expired && ctx.Value(shortDeadlineKey{}) != nil:
		return failureClass{connect.CodeCanceled.String(), zap.DebugLevel}
	case limited && code == connect.CodeResourceExhausted:
		return failureClass{labelLimitExceeded, zap.DebugLevel}
	case errors.Is(cause, countcache.ErrProjectionLag) && code == connect.CodeUnavailable:
		// With asynchronous counting, the counts always lag behind the writes. A client can therefore cause this error
		// on a healthy node, by asking for fresh counts with a short deadline. The alert LikewiseProjectionLags reports
		// excessive lag.
		return failureClass{labelProjectionLag, zap.DebugLevel}
	default:
		return failureClass{code.String(), logLevel(code)}
	}
}

// logLevel returns the level at which a call that failed with the code is logged. Errors that a client can
// cause get the debug level, so that a client cannot fill the log.
func logLevel(code connect.Code) zapcore.Level {
	switch code {
	case connect.CodeInternal, connect.CodeUnknown, connect.CodeDataLoss:
		return zap.ErrorLevel
	case connect.CodeUnavailable, connect.CodeDeadlineExceeded:
		return zap.WarnLevel
	default:
		return zap.DebugLevel
	}
}
