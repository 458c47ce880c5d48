package storage

import (
	"context"
	"errors"
	"time"
)

// outageGracePeriod is how long a caller waits while the primary is known to be down.
const outageGracePeriod = time.Second

// Outage returns how long the primary has not confirmed that it accepts writes, or 0 while
// it is up. Run checks the primary several times a second.
func (s *Store) Outage() time.Duration {
	downtime, _ := s.heartbeat.outage() // the heartbeat has logged the cause
	return downtime
}

// err returns an UnavailableError while the primary is down. One timed-out heartbeat is
// enough: failing fast by mistake for a few hundred milliseconds costs less than making
// every caller wait another second in a real outage.
func (h *heartbeat) err() error {
	if downtime, cause := h.outage(); downtime > heartbeatTimeout {
		return &UnavailableError{RetryAfter: retryAfter, Cause: cause}
	}
	return nil
}

// down returns a channel that is closed when err starts to return an error, or soon after.
func (h *heartbeat) down() <-chan struct{} { return h.status.Load().down }

// timeoutCause returns the error for a caller whose context has ended: outageErr if the
// deadline passed during an outage, otherwise the context's cause.
func timeoutCause(ctx context.Context, outageErr error) error {
	if outageErr != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return outageErr
	}
	return context.Cause(ctx)
}

// readContext applies the timeout of a strong read, which is shorter during an outage.
func (s *Store) readContext(ctx context.Context) (context.Context, context.CancelFunc) {
	if s.heartbeat.err() != nil {
		return context.WithTimeout(ctx, outageGracePeriod)
	}
	return context.WithTimeout(ctx, readTimeout)
}

// readError returns the error to report for a failed strong read. A timeout during an outage
// is reported as that outage.
func (s *Store) readError(err error) error {
	if outageErr := s.heartbeat.err(); outageErr != nil && errors.Is(err, context.DeadlineExceeded) {
		return outageErr
	}
	return unavailable(err)
}
