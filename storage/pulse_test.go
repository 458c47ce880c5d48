package storage

import (
	"context"
	"errors"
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
)

// fakePrimary is what a pulse asks.
type fakePrimary struct {
	mu   sync.Mutex
	lead time.Duration // of its clock over the bubble's
	last time.Time     // its heartbeat
	err  error
	asks int
}

// become changes it.
func (p *fakePrimary) become(lead time.Duration, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lead, p.err = lead, err
}

func (p *fakePrimary) heartbeat() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.last
}

func (p *fakePrimary) asked() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.asks
}

func (p *fakePrimary) ask(context.Context) (beat, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.asks++
	if p.err != nil {
		return beat{}, p.err
	}
	now := time.Now().Add(p.lead)
	b := beat{now: now, last: p.last}
	if now.Sub(p.last) > 2*pulseEvery {
		p.last = now
	}
	return b, nil
}

type pulseBundle struct {
	*pulse
	primary *fakePrimary
	logs    *observer.ObservedLogs
}

// pulsing runs a pulse in the bubble until the test has ended.
func pulsing(t *testing.T) pulseBundle {
	t.Helper()
	core, logs := observer.New(zapcore.InfoLevel)
	db := &fakePrimary{}
	p := newPulse(nil, &Clock{}, &floor{}, Config{Log: zap.New(core), Registerer: prometheus.NewRegistry()})
	p.ask = db.ask
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		p.run(ctx)
	}()
	t.Cleanup(func() {
		stop()
		<-ended
	})
	return pulseBundle{p, db, logs}
}

func (p pulseBundle) messages() (messages []string) {
	for _, entry := range p.logs.All() {
		messages = append(messages, entry.Message)
	}
	return messages
}

func TestPulse(t *testing.T) {
	t.Parallel()
	bubble := func(name string, test func(*testing.T, pulseBundle)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { test(t, pulsing(t)) })
		})
	}

	bubble("tells the clock what the primary says", func(t *testing.T, p pulseBundle) {
		p.primary.become(time.Hour, nil)
		elapse(10 * time.Second)
		require.Equal(t, time.Now().Add(time.Hour).UTC(), p.clock.Now().UTC())
		require.InDelta(t, 50, p.primary.asked(), 10)
		require.Empty(t, p.messages())
	})

	bubble("says once that the primary is away, and once that it is back", func(t *testing.T, p pulseBundle) {
		elapse(time.Second)
		p.primary.become(0, errors.New("connection refused"))
		elapse(10 * time.Second)
		require.Equal(t, []string{"primary answers no pulse"}, p.messages())
		require.InDelta(t, 1, testutil.ToFloat64(p.failing), 0)
		require.Equal(t, time.Now().UTC(), p.clock.Now().UTC(), "time goes on without it")
		p.primary.become(0, nil)
		elapse(time.Second)
		require.Len(t, p.messages(), 2)
		require.InDelta(t, 0, testutil.ToFloat64(p.failing), 0)
	})

	bubble("knows for how long the primary has been silent", func(t *testing.T, p pulseBundle) {
		elapse(time.Minute)
		silent, trouble := p.silence()
		require.Zero(t, silent)
		require.NoError(t, trouble)
		away := errors.New("connection refused")
		p.primary.become(0, away)
		elapse(10 * time.Second)
		silent, trouble = p.silence()
		require.InDelta(t, 10*time.Second, silent, float64(2*pulseEvery))
		require.ErrorIs(t, trouble, away)
		p.primary.become(0, nil)
		elapse(time.Second)
		_, trouble = p.silence()
		require.NoError(t, trouble)
	})

	bubble("waits for a schema without a word", func(t *testing.T, p pulseBundle) {
		p.primary.become(0, &pgconn.PgError{Code: "42P01"})
		elapse(10 * time.Second)
		require.Empty(t, p.messages())
		require.Greater(t, p.primary.asked(), 10)
	})

	bubble("believes no follower while the clock is behind the heartbeat, nor an old heartbeat after that", func(t *testing.T, p pulseBundle) {
		elapse(time.Second)
		require.True(t, p.floor.below(p.primary.heartbeat()))
		p.primary.become(-5*time.Second, nil)
		elapse(time.Second)
		set := p.primary.heartbeat()
		require.False(t, p.floor.below(set))
		require.Positive(t, testutil.ToFloat64(p.ahead))
		elapse(6 * time.Second)
		require.True(t, p.primary.heartbeat().After(set), "it beats again when it has caught up")
		require.True(t, p.floor.below(p.primary.heartbeat()))
		require.False(t, p.floor.below(set))
		require.Zero(t, testutil.ToFloat64(p.ahead))
		require.Len(t, p.messages(), 1)
	})
}
