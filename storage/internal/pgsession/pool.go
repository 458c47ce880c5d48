package pgsession

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"likewise/storage"
)

// idlePoll is how often the first waiting caller looks for an idle connection, while the pool must not grow.
// pgxpool cannot wait for an idle connection without opening a new one.
const idlePoll = time.Millisecond

// Pool is a connection pool whose callers wait if the server has no connection left. Only Acquire, AcquireFunc, Query
// and QueryRow wait in this way.
//
// A pool may have a single connection. So a caller that holds a connection must never wait for a second one.
type Pool struct {
	*pgxpool.Pool

	// Reserved is true if the pool never gives its only connection to another pool.
	Reserved bool

	limit *Limit
	turn  chan struct{} // a lock that serves the waiting callers in order of arrival
}

// Add puts a pool under the limit. Add all pools before using any of them.
func (l *Limit) Add(pool *pgxpool.Pool) *Pool {
	added := &Pool{Pool: pool, limit: l, turn: make(chan struct{}, 1)}
	l.pools = append(l.pools, added)
	return added
}

// Acquire returns a connection. It waits until ctx ends if the pool or the server has no connection left.
func (p *Pool) Acquire(ctx context.Context) (*pgxpool.Conn, error) {
	if !p.limit.reached() {
		conn, err := p.Pool.Acquire(ctx)
		refused := p.limit.record(err)
		if !refused {
			return conn, err
		}
	}

	select {
	case p.turn <- struct{}{}:
		defer func() { <-p.turn }()
	case <-ctx.Done():
		return nil, p.limit.explain(ctx.Err())
	}

	for ctx.Err() == nil {
		stat := p.Stat()
		if stat.TotalConns() == 0 {
			return LogIn(ctx, p.limit, p.Pool.Acquire)
		}

		if stat.IdleConns() > 0 || !p.limit.reached() {
			conn, err := p.Pool.Acquire(ctx)
			refused := p.limit.record(err)
			if !refused {
				return conn, err
			}
		}

		storage.Sleep(ctx, idlePoll)
	}
	return nil, p.limit.explain(ctx.Err())
}

// AcquireFunc calls use with a connection, and then releases the connection.
func (p *Pool) AcquireFunc(ctx context.Context, use func(*pgxpool.Conn) error) error {
	conn, err := p.Acquire(ctx)
	if err != nil {
		return err
	}
	defer conn.Release()

	return use(conn)
}

// Query runs a statement. The rows also report its error. The caller must close the rows, even after an error.
func (p *Pool) Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error) {
	conn, err := p.Acquire(ctx)
	if err != nil {
		return pgx.FailedBatchResults(&pgx.Batch{}, err).Query()
	}

	rows, err := conn.Query(ctx, sql, args...)
	return pooledRows{rows, conn}, err
}

// pooledRows releases its connection when it is closed.
type pooledRows struct {
	pgx.Rows
	conn *pgxpool.Conn
}

func (r pooledRows) Close() {
	r.Rows.Close()
	r.conn.Release()
}

// QueryRow returns a row whose Scan runs the statement.
func (p *Pool) QueryRow(ctx context.Context, sql string, args ...any) pgx.Row {
	return rowFunc(func(targets ...any) error {
		return p.AcquireFunc(ctx, func(conn *pgxpool.Conn) error { return conn.QueryRow(ctx, sql, args...).Scan(targets...) })
	})
}

type rowFunc func(targets ...any) error

func (f rowFunc) Scan(targets ...any) error { return f(targets...) }
