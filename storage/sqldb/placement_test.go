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
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"likewise/storage"
)

// scriptedPlacement is a fake database that returns the placement number or error set by the test.
type scriptedPlacement struct {
	mu     sync.Mutex
	number int64 // guarded by mu
	err    error // guarded by mu
	reads  int   // guarded by mu
}

func (s *scriptedPlacement) setResult(number int64, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.number, s.err = number, err
}

func (s *scriptedPlacement) readCount() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reads
}

func (s *scriptedPlacement) read(context.Context) (int64, storage.SlotRegions, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reads++
	return s.number, homesOf("eu", "us", "ap"), s.err
}

// withPlacementLoader runs test in a synctest bubble, with a placementLoader that reads from db.
func withPlacementLoader(t *testing.T, db *scriptedPlacement, test func(t *testing.T, p *placementLoader)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		p := &placementLoader{sql: newTestCatalog(t, cockroachDB()), read: db.read, timeout: time.Second, log: zap.NewNop()}
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			p.run(ctx)
		}()
		defer func() {
			stop()
			<-ended
		}()
		test(t, p)
	})
}

func (p *placementLoader) inUse() int64 {
	if _, by := p.sql.ForSlots(0); by != nil {
		return by.number
	}
	return 0
}

func TestStalePlacementIsReloaded(t *testing.T) { // R42
	t.Parallel()
	db := &scriptedPlacement{number: 1}
	withPlacementLoader(t, db, func(t *testing.T, p *placementLoader) {
		placed, err := p.load(t.Context())
		require.NoError(t, err)
		require.True(t, placed)
		require.EqualValues(t, 1, p.inUse())

		// The region column is dropped before the node has loaded the next placement.
		_, by := p.sql.ForSlots(0)
		require.True(t, p.sql.Invalidate(by))
		elapse(time.Minute)
		require.Zero(t, p.inUse(), "the stale placement must not be used")
		require.Less(t, db.readCount(), 20, "reloads back off")

		db.setResult(1, errors.New("the database is down"))
		elapse(time.Minute)
		db.setResult(2, nil)
		elapse(placementWaitMax)
		require.EqualValues(t, 2, p.inUse())
		before := db.readCount()
		elapse(time.Hour)
		require.Equal(t, before, db.readCount(), "a current placement is not reloaded")
	})
}

func TestPlacementReloadStopsWithoutTable(t *testing.T) {
	t.Parallel()
	db := &scriptedPlacement{err: fmt.Errorf("read: %w", &pgconn.PgError{Code: "42P01"})}
	withPlacementLoader(t, db, func(t *testing.T, p *placementLoader) {
		p.sql.signalStale()
		p.sql.signalStale()
		elapse(time.Hour)
		require.LessOrEqual(t, db.readCount(), 2)
	})
}

func TestPlacementLoadFailureIsLoggedOnce(t *testing.T) {
	t.Parallel()
	core, logs := observer.New(zap.WarnLevel)
	p := &placementLoader{log: zap.New(core)}
	unreachable := errors.New("no route to the database")
	for range 3 {
		p.logFirstFailure(unreachable)
	}
	require.Equal(t, 1, logs.Len())
	p.logFirstFailure(nil)
	p.logFirstFailure(unreachable)
	require.Equal(t, 2, logs.Len())
}
