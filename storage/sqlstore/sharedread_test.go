package sqlstore_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// heldReads is a store that runs one shared read statement at a time. It holds back
// the rows of each statement until the test sends on release.
type heldReads struct {
	*sqlstore.Store
	ran     chan []string // receives the users of each statement that has run
	release chan struct{}
}

func holdReads(t *testing.T) heldReads {
	t.Helper()
	h := heldReads{
		Store: storagetest.Store(t, func(c *sqlstore.Config) { c.MaxConnections = 10 }),
		ran:   make(chan []string, 10), release: make(chan struct{}, 10),
	}
	sqlstore.AfterSharedRead(h.Store, func(ctx context.Context, users []string) {
		h.ran <- users
		if users[0] == "panic" {
			panic("a bug")
		}
		select {
		case <-h.release:
		case <-ctx.Done():
		}
	})
	return h
}

// get starts to read a user's reaction to the video "cat". The returned function waits for the result.
func (h heldReads) get(ctx context.Context, user storage.UserID) func() (storage.Reaction, error) {
	var state storage.State
	done := make(chan error, 1)
	go func() {
		var err error
		state, err = h.Get(ctx, slotOf("cat", user), "cat", user)
		done <- err
	}()
	return func() (storage.Reaction, error) {
		err := <-done
		return state.Reaction, err
	}
}

// The test forces this order: a read statement runs, Ann's like is acknowledged, a second caller
// arrives, and only then the statement returns. The second caller must see the like.
func TestSharedReadSeesWriteAcknowledgedBeforeCallerArrived(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "CockroachDB has a read queue for each set of regions")
	h := holdReads(t)
	first := h.get(t.Context(), "ann")
	<-h.ran
	older := sqlstore.NewestSharedRead(h.Store)
	storagetest.Write(t, h.Store, "cat", "ann", storage.Like)
	second := h.get(t.Context(), "ann")
	wait.Until(t, "the second caller has arrived", func() bool {
		return sqlstore.NewestSharedRead(h.Store) != older || sqlstore.SharedReadCallers(h.Store) == 2
	})
	close(h.release)

	before, err := first()
	require.NoError(t, err)
	require.Equal(t, storage.None, before)
	after, err := second()
	require.NoError(t, err)
	require.Equal(t, storage.Like, after)
}

func TestSharedReadServesWaitingCallersWithOneStatementAlthoughOneCancels(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "CockroachDB has a read queue for each set of regions")
	h := holdReads(t)
	requireSetAll(t, h.Store, set("cat", "bob", storage.Like), set("cat", "eve", storage.Dislike))
	lone := h.get(t.Context(), "ann")
	require.Equal(t, []string{"ann"}, <-h.ran)

	ctx, cancel := context.WithCancel(t.Context())
	canceled, bob, eve := h.get(ctx, "zoe"), h.get(t.Context(), "bob"), h.get(t.Context(), "eve")
	wait.Until(t, "three callers wait", func() bool { return sqlstore.SharedReadCallers(h.Store) == 3 })
	h.release <- struct{}{}
	require.ElementsMatch(t, []string{"zoe", "bob", "eve"}, <-h.ran)
	cancel()
	_, err := canceled()
	require.ErrorIs(t, err, context.Canceled)

	h.release <- struct{}{}
	for want, result := range map[storage.Reaction]func() (storage.Reaction, error){storage.None: lone, storage.Like: bob, storage.Dislike: eve} {
		got, err := result()
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

func TestSharedReadFreesItsTurnAfterPanicAndAfterLastCallerLeaves(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "CockroachDB has a read queue for each set of regions")
	h := holdReads(t)
	_, err := h.get(t.Context(), "panic")()
	require.ErrorContains(t, err, "a bug")
	<-h.ran

	ctx, cancel := context.WithCancel(t.Context())
	h.get(ctx, "ann")
	<-h.ran
	cancel()
	next := h.get(t.Context(), "bob")
	require.Equal(t, []string{"bob"}, <-h.ran)
	close(h.release)
	_, err = next()
	require.NoError(t, err)
}
