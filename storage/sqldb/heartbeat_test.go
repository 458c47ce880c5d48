package sqldb

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"likewise/storage"
)

// fakePrimary answers heartbeat queries.
type fakePrimary struct {
	mu      sync.Mutex
	lead    time.Duration // how far the primary's clock is ahead of the test's clock
	last    time.Time     // the stored heartbeat
	err     error
	queries int
}

// configure sets the primary's clock offset and the error that queries return.
func (p *fakePrimary) configure(lead time.Duration, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lead, p.err = lead, err
}

func (p *fakePrimary) heartbeat() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.last
}

func (p *fakePrimary) queryCount() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.queries
}

func (p *fakePrimary) query(context.Context) (heartbeatReading, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.queries++
	if p.err != nil {
		return heartbeatReading{}, p.err
	}
	now := time.Now().Add(p.lead)
	b := heartbeatReading{now: now, last: p.last}
	if now.Sub(p.last) > 2*heartbeatInterval {
		p.last = now
	}
	return b, nil
}

type heartbeatFixture struct {
	*Heartbeat
	primary *fakePrimary
	logs    *observer.ObservedLogs
}

// startHeartbeat runs a heartbeat until the test ends. Call it in a synctest bubble.
func startHeartbeat(t *testing.T) heartbeatFixture {
	t.Helper()
	core, logs := observer.New(zapcore.InfoLevel)
	db := &fakePrimary{}
	p := newHeartbeat(nil, &storage.Clock{}, &MinAsOf{}, Config{Timeouts: DefaultTimeouts(), Log: zap.New(core), Registerer: prometheus.NewRegistry()})
	p.query = db.query
	p.IdleAfter = time.Hour
	p.readIdleState = func(ctx context.Context) string {
		_, err := db.query(ctx)
		return fmt.Sprint(err)
	}
	go p.run(t.Context())
	return heartbeatFixture{p, db, logs}
}

func (p heartbeatFixture) messages() (messages []string) {
	for _, entry := range p.logs.All() {
		messages = append(messages, entry.Message)
	}
	return messages
}

func TestHeartbeatLoop(t *testing.T) {
	t.Parallel()
	bubble := func(name string, test func(*testing.T, heartbeatFixture)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { test(t, startHeartbeat(t)) })
		})
	}

	bubble("sets the clock to the primary's time", func(t *testing.T, p heartbeatFixture) {
		p.primary.configure(time.Hour, nil)
		elapse(10 * time.Second)
		require.Equal(t, time.Now().Add(time.Hour).UTC(), p.clock.Now().UTC())
		require.InDelta(t, 50, p.primary.queryCount(), 10)
		require.Empty(t, p.messages())
	})

	bubble("logs an outage once and the recovery once", func(t *testing.T, p heartbeatFixture) {
		elapse(time.Second)
		p.primary.configure(0, errors.New("connection refused"))
		elapse(9 * time.Second)
		require.Equal(t, []string{"heartbeat to the primary failed"}, p.messages())
		require.InDelta(t, 1, testutil.ToFloat64(p.failing), 0)
		require.Equal(t, time.Now().UTC(), p.clock.Now().UTC(), "the clock advances during the outage")
		p.primary.configure(0, nil)
		elapse(time.Second)
		require.InDelta(t, 0, testutil.ToFloat64(p.failing), 0)
		elapse(5 * time.Second)
		require.Len(t, p.messages(), 2)
	})

	bubble("reports the duration of an outage", func(t *testing.T, p heartbeatFixture) {
		elapse(time.Minute)
		duration, lastErr := p.Outage()
		require.Zero(t, duration)
		require.NoError(t, lastErr)
		refused := errors.New("connection refused")
		p.primary.configure(0, refused)
		elapse(10 * time.Second)
		duration, lastErr = p.Outage()
		require.InDelta(t, 10*time.Second, duration, float64(2*heartbeatInterval))
		require.ErrorIs(t, lastErr, refused)
		p.primary.configure(0, nil)
		elapse(time.Second)
		_, lastErr = p.Outage()
		require.NoError(t, lastErr)
	})

	bubble("checks rarely while idle, and still reports an outage", func(t *testing.T, p heartbeatFixture) {
		elapse(p.IdleAfter)
		before := p.primary.queryCount()
		elapse(time.Minute)
		require.InDelta(t, before+30, p.primary.queryCount(), 3)

		p.primary.configure(0, errors.New("connection refused"))
		elapse(3 * time.Second)
		require.Error(t, p.Err())
	})

	bubble("retries without logging while the schema is missing", func(t *testing.T, p heartbeatFixture) {
		p.primary.configure(0, &pgconn.PgError{Code: "42P01"})
		elapse(10 * time.Second)
		require.Empty(t, p.messages())
		require.Greater(t, p.primary.queryCount(), 10)
	})

	bubble("distrusts followers while the clock is behind the heartbeat, and old heartbeats afterwards", func(t *testing.T, p heartbeatFixture) {
		elapse(time.Second)
		require.True(t, p.MinAsOf.Allows(p.primary.heartbeat()))
		p.primary.configure(-5*time.Second, nil)
		elapse(time.Second)
		stored := p.primary.heartbeat()
		require.False(t, p.MinAsOf.Allows(stored))
		require.Positive(t, testutil.ToFloat64(p.ahead))
		elapse(6 * time.Second)
		require.True(t, p.primary.heartbeat().After(stored), "the heartbeat advances after the clock has caught up")
		require.True(t, p.MinAsOf.Allows(p.primary.heartbeat()))
		require.False(t, p.MinAsOf.Allows(stored))
		require.Zero(t, testutil.ToFloat64(p.ahead))
		require.Len(t, p.messages(), 1)
	})
}

func elapse(d time.Duration) { time.Sleep(d) } //nolint:forbidigo // advances the fake clock of synctest
