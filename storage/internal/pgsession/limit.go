package pgsession

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"go.uber.org/zap"

	"likewise/storage"
	"likewise/storage/failurelog"
)

const (
	// growthPause is how long the pools stop growing after the server has refused a connection. Each refused login
	// costs the server a process and a line in its log.
	growthPause = 5 * time.Second
	// minLoginPause and maxLoginPause bound the backoff after a refused login.
	minLoginPause = 4 * time.Millisecond
	maxLoginPause = 200 * time.Millisecond
)

// Limit shares a server's connections between the pools of one URL, while the server or the role has no connection left.
// The server's limit is unknown, and other clients use a varying part of it. So a Limit only reacts to refused logins.
type Limit struct {
	pools    []*Pool
	turn     chan struct{}           // a lock that serves the callers of LogIn in order of arrival
	last     atomic.Pointer[refusal] // nil before the first refusal
	refusals *failurelog.Log
}

// refusal is a login that the server refused because it had too many connections.
type refusal struct {
	at  time.Time
	err error
}

// NewLimit returns a Limit without pools.
func NewLimit(log *zap.Logger) *Limit {
	const warning = "calls wait, because the database allows no more connections: raise its limit, or lower --max-connections"
	return &Limit{turn: make(chan struct{}, 1), refusals: failurelog.New(log, warning, "")}
}

// record remembers err if it is a refusal, and reports whether it is one.
func (l *Limit) record(err error) (refused bool) {
	if pgErr, ok := errors.AsType[*pgconn.PgError](err); !ok || pgErr.Code != "53300" { // too_many_connections
		return false
	}

	l.last.Store(&refusal{time.Now(), err})
	l.refusals.Record(err)
	return true
}

// reached reports whether the server has refused a login within growthPause.
func (l *Limit) reached() bool {
	last := l.last.Load()
	return last != nil && time.Since(last.at) < growthPause
}

// explain adds a recent refusal to a timeout. It returns other errors, and nil, unchanged.
func (l *Limit) explain(err error) error {
	if !errors.Is(err, context.DeadlineExceeded) || !l.reached() {
		return err
	}
	return fmt.Errorf("%w after %w", err, l.last.Load().err)
}

// LogIn calls connect until the server has room for the connection, or ctx ends. It makes room by closing the pools'
// connections, each as soon as it is idle. Only a reserved pool with a single connection keeps that connection.
//
// A pool that loses its connections must call LogIn too, and waits for its turn. That pool therefore cannot take the freed connection.
func LogIn[Conn any](ctx context.Context, l *Limit, connect func(context.Context) (*Conn, error)) (*Conn, error) {
	select {
	case l.turn <- struct{}{}:
		defer func() { <-l.turn }()
	case <-ctx.Done():
		return nil, l.explain(ctx.Err())
	}

	for pause := minLoginPause; ; pause = min(2*pause, maxLoginPause) {
		conn, err := connect(ctx)
		refused := l.record(err)
		if !refused {
			return conn, l.explain(err)
		}

		for _, pool := range l.pools {
			if !pool.Reserved || pool.Stat().TotalConns() > 1 {
				pool.Reset()
			}
		}

		// The server counts a closed connection until the connection's process has exited.
		storage.SleepJitter(ctx, pause/2, pause)
	}
}
