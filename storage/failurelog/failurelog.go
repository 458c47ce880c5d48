// Package failurelog keeps a repeatedly failing operation from flooding the log. It logs the first failure, a
// periodic count of failures, and the recovery.
package failurelog

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
)

const (
	// minInterval and maxInterval bound the time between two warnings. The interval is twice the time that the
	// failures have lasted, so a long outage writes few lines.
	minInterval = 10 * time.Second
	maxInterval = 5 * time.Minute
	// settleTime is how long after the last failure a success counts as a recovery. The delay keeps an operation
	// that alternates between failure and success from filling the log.
	settleTime = 5 * time.Second
)

// Log logs the failures of one repeated operation. It is safe for concurrent use, and starts no goroutine.
type Log struct {
	log               *zap.Logger
	failed, recovered string

	failures atomic.Int64 // since the last recovery; changed only under mu

	mu          sync.Mutex
	began, last time.Time // of the first and of the latest failure
	ended       time.Time // of the first success after the latest failure, or zero
	nextWarning time.Time
	warnedAt    time.Time
	warnedCause string // the database's error in the latest warning
}

// New returns a Log for one operation. failed is the log message for its failures, and recovered the message for its
// recovery.
func New(log *zap.Logger, failed, recovered string) *Log {
	return &Log{log: log, failed: failed, recovered: recovered}
}

// ReportedError wraps an error whose cause is already logged elsewhere. [Log.Record] ignores it, to avoid duplicate
// warnings.
type ReportedError struct{ Err error }

func (e ReportedError) Error() string { return e.Err.Error() }
func (e ReportedError) Unwrap() error { return e.Err }

// Record records the result of one attempt; a nil err is a success. It logs the first failure as a warning. Further
// failures are logged at debug level, except for a periodic warning, which comes early if the database's error has
// changed. While nothing fails, a call costs one atomic load.
func (l *Log) Record(err error, fields ...zap.Field) {
	if err == nil {
		l.succeed(settleTime)
	} else if _, reported := errors.AsType[ReportedError](err); !reported {
		l.fail(err, fields)
	}
}

// End records that the operation has succeeded and will not run again. If earlier attempts failed, End logs the
// recovery immediately.
func (l *Log) End() { l.succeed(0) }

func (l *Log) fail(err error, fields []zap.Field) {
	l.mu.Lock()
	now := time.Now()
	failures := l.failures.Add(1)
	if failures == 1 {
		l.began = now
		l.nextWarning = now
	}
	l.last = now
	l.ended = time.Time{}

	level := zap.DebugLevel
	lasted := now.Sub(l.began)
	cause := databaseCause(err)
	if !now.Before(l.nextWarning) || cause != l.warnedCause && now.Sub(l.warnedAt) >= minInterval {
		level = zap.WarnLevel
		l.warnedAt = now
		l.warnedCause = cause
		l.nextWarning = now.Add(min(max(2*lasted, minInterval), maxInterval))
	}
	l.mu.Unlock()

	if line := l.log.Check(level, l.failed); line != nil {
		line.Write(append([]zap.Field{zap.Error(err), zap.Int64("failures", failures), duration(lasted)}, fields...)...)
	}
}

// databaseCause returns the text of the database's error in err, or "". The other parts of an error differ
// between attempts, because they name videos or ports.
func databaseCause(err error) string {
	type databaseError interface {
		error
		SQLState() string
	}

	if cause, ok := errors.AsType[databaseError](err); ok {
		return cause.Error()
	}
	return ""
}

func (l *Log) succeed(settle time.Duration) {
	if l.failures.Load() == 0 {
		return
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	if l.ended.IsZero() {
		l.ended = time.Now()
	}
	if time.Since(l.last) < settle {
		return
	}

	failures := l.failures.Swap(0)
	if failures > 0 {
		l.log.Info(l.recovered, zap.Int64("failures", failures), duration(l.ended.Sub(l.began)), zap.Time("ended", l.ended))
	}
}

func duration(d time.Duration) zap.Field {
	return zap.Stringer("duration", d.Round(100*time.Millisecond))
}
