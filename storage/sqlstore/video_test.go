package sqlstore_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/pgproxy"
	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

func videoStates() []storage.VideoState {
	return []storage.VideoState{storage.VideoActive, storage.VideoDisabled, storage.VideoDeleted}
}

// setState sets a video's state and returns the resulting change.
func setState(t *testing.T, s *sqlstore.Store, video storage.VideoID, state storage.VideoState) storage.VideoChange {
	t.Helper()
	change, err := s.SetVideoState(t.Context(), video, state)
	require.NoError(t, err)
	return change
}

// R8, R13: a video can change from any state to any state, and repeating the call changes nothing.
func TestSetVideoStateForEveryPair(t *testing.T) {
	t.Parallel()
	s := storagetest.Store(t)
	for _, previous := range videoStates() {
		for _, desired := range videoStates() {
			t.Run(fmt.Sprintf("%d to %d", previous, desired), func(t *testing.T) {
				t.Parallel()
				video := storage.VideoID(fmt.Sprintf("video-%d-%d", previous, desired))
				first := setState(t, s, video, previous)
				require.Equal(t, storage.VideoActive, first.Previous, "every video starts active")

				generation := first.Generation
				if previous != desired {
					generation++
				}
				requireChange(t, storage.VideoChange{Previous: previous, State: desired, Changed: previous != desired, Generation: generation},
					setState(t, s, video, desired))
				requireChange(t, storage.VideoChange{Previous: desired, State: desired, Generation: generation},
					setState(t, s, video, desired), "a repeat changes nothing")
				requireVideoState(t, s, video, desired)
			})
		}
	}
}

// requireVideoState requires that all reads and writes treat the video as being in state want.
func requireVideoState(t *testing.T, s *sqlstore.Store, video storage.VideoID, want storage.VideoState) {
	t.Helper()
	single := readCounts(t, s, storage.Primary, video)
	require.Equal(t, want, single.Video)
	reactions, err := s.GetMany(t.Context(), "ann", []storage.Key{{Slot: slotOf(video, "ann"), Video: video}})
	require.NoError(t, err)
	require.Equal(t, want, reactions[0].Video)

	_, err = s.Get(t.Context(), slotOf(video, "ann"), video, "ann")
	var deleted *storage.VideoDeletedError
	if want == storage.VideoDeleted {
		require.ErrorAs(t, err, &deleted)
	} else {
		require.NoError(t, err)
	}
	_, err = s.Set(t.Context(), set(video, "bob", storage.Like))
	if want == storage.VideoActive {
		require.NoError(t, err)
		return
	}
	var refused *storage.VideoStateError
	require.ErrorAs(t, err, &refused)
	require.Equal(t, want, refused.State)
}

func TestActivatingUnknownVideoWritesNoRow(t *testing.T) {
	t.Parallel()
	url := storagetest.URL(t)
	s := storagetest.Open(t, url)
	requireChange(t, storage.VideoChange{Previous: storage.VideoActive, State: storage.VideoActive}, setState(t, s, "cat", storage.VideoActive))
	require.Zero(t, count(t, url, "SELECT count(*) FROM videos"))
}

// Each state change increments the generation exactly once, even with concurrent callers.
func TestConcurrentSetVideoStateCountsGenerations(t *testing.T) {
	t.Parallel()
	url := storagetest.URL(t)
	var wg sync.WaitGroup
	var changed atomic.Int64
	for caller := range 4 {
		s := storagetest.Open(t, url)
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(3, uint64(caller)))
			for range 5 {
				change, err := s.SetVideoState(t.Context(), "cat", videoStates()[rng.IntN(3)])
				if err != nil {
					t.Error(err)
					return
				}
				assert.Equal(t, change.Previous != change.State, change.Changed)
				if change.Changed {
					changed.Add(1)
				}
			}
		})
	}
	wg.Wait()
	require.Equal(t, changed.Load(), count(t, url, "SELECT coalesce(max(generation), 0) FROM videos"))
}

func TestSetVideoStateCancelledAfterCommitIsUnsettled(t *testing.T) {
	t.Parallel()
	url := storagetest.URL(t)
	s := storagetest.Open(t, url)
	release := holdHead(t, url, 200)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() {
		_, err := s.SetVideoState(ctx, "cat", storage.VideoDisabled)
		ended <- err
	}()
	wait.Until(t, "the video is disabled", func() bool { return count(t, url, "SELECT count(*) FROM videos WHERE state = 2") == 1 })
	require.Empty(t, ended, "SetVideoState waits for the head lock")
	cancel()
	err := <-ended
	var unsettled *storage.UnsettledError
	require.ErrorAs(t, err, &unsettled)
	require.ErrorIs(t, err, context.Canceled)
	release()

	requireChange(t, storage.VideoChange{Previous: storage.VideoDisabled, State: storage.VideoDisabled, Generation: 1},
		setState(t, s, "cat", storage.VideoDisabled), "the first call committed the state, and the retry waits for writers")
}

func TestSetVideoStateWithoutDatabaseIsUnavailable(t *testing.T) {
	t.Parallel()
	url := storagetest.URL(t)
	proxy, proxied := startProxy(t, url)
	s := storagetest.Open(t, proxied)
	proxy.Arm(pgproxy.Refuse())
	s.DB.Admin.Reset()
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond) // SetVideoState retries until ctx ends
	defer cancel()
	_, err := s.SetVideoState(ctx, "cat", storage.VideoDisabled)
	require.ErrorAs(t, err, new(*storage.UnavailableError), "nothing was sent")
	require.Zero(t, count(t, url, "SELECT count(*) FROM videos"))
}

func TestSetVideoStateFailsOnMissingSlot(t *testing.T) {
	t.Parallel()
	url := storagetest.URL(t)
	s := storagetest.Open(t, url)
	storagetest.Exec(t, storagetest.Conn(t, url), "DELETE FROM slots WHERE slot = 99")
	_, err := s.SetVideoState(t.Context(), "cat", storage.VideoDisabled)
	require.ErrorIs(t, err, storage.ErrStaleMap, "the call fails without waiting for a deadline")
}

// SetVideoState commits the new state, and then runs further transactions that wait for in-flight writes. The test
// drops a COMMIT or its reply in each of these two steps.
func TestSetVideoStateRetriesLostCommits(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]pgproxy.Fault{
		"the COMMIT of the state is lost":         pgproxy.DropCommitBefore(),
		"the reply to the state's COMMIT is lost": pgproxy.DropCommitReplyAfter(),
		"the reply to a later COMMIT is lost":     pgproxy.DropCommitReplyAfter().OnNth(2),
		"a later COMMIT is lost":                  pgproxy.DropCommitBefore().OnNth(9),
		"the state's transaction arrives late":    pgproxy.HoldFlush(),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := storagetest.URL(t)
			proxy, proxied := startProxy(t, url)
			s := storagetest.Open(t, proxied)
			armed := proxy.Arm(fault.InAnySession())
			change := setState(t, s, "cat", storage.VideoDisabled)
			awaitFault(t, armed)
			armed.Heal()
			<-armed.Done()
			require.Equal(t, storage.VideoDisabled, change.State)
			require.EqualValues(t, 1, count(t, url, "SELECT generation FROM videos"), "retries must not increment the generation again")
			requireVideoState(t, s, "cat", storage.VideoDisabled)
		})
	}
}

// requireChange compares two changes except for CommittedAt, which must be set in have.
func requireChange(t *testing.T, want, have storage.VideoChange, message ...any) {
	t.Helper()
	require.False(t, have.CommittedAt.IsZero())
	have.CommittedAt = time.Time{}
	require.Equal(t, want, have, message...)
}

// lateCleanup deletes a video, reactivates it, likes it and deletes it again. It then tries to remove the like as a
// delayed clean-up job of the first deletion would, and returns that write's error.
func lateCleanup(t *testing.T) error {
	t.Helper()
	s := storagetest.Store(t)
	for _, state := range []storage.VideoState{storage.VideoDeleted, storage.VideoActive, storage.VideoDeleted} {
		setState(t, s, "cat", state)
		// The like succeeds only while the video is active. The two other attempts fail as expected.
		_, _ = s.Set(t.Context(), set("cat", "ann", storage.Like))
	}
	removal := set("cat", "ann", storage.None)
	removal.DeletedGeneration = 1
	_, err := s.Set(t.Context(), removal)
	return err
}

// R8
func TestCleanupOfAnEarlierDeletionIsRefused(t *testing.T) {
	t.Parallel()
	require.ErrorIs(t, lateCleanup(t), storage.ErrRestored)
}
