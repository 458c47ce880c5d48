//go:build faults

package faults

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/e2e/harness/apiclient"
	"likewise/e2e/harness/pgproxy"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/routing"
	"likewise/storage"
	"likewise/storage/storagetest"
)

// Clients of every protocol disconnect at each step of a write. The write takes effect once or not at all.
// A retry with the same idempotency key then reports the change, and the database stores the write exactly once.
func TestClientDisconnectAppliesWriteAtMostOnce(t *testing.T) {
	storagetest.NeedsPostgreSQL(t, "the test reads pg_stat_activity")
	t.Parallel()
	f := start(t, cluster.Config{Args: []string{longDeadline}})

	t.Run("before the request", func(t *testing.T) {
		w := f.newWriters(t, "unsent", 1)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		w.send(ctx)()
		w.requireStored(0)
	})
	t.Run("while the write is queued", func(t *testing.T) {
		w := f.newWriters(t, "queued", 2)
		unblock, disconnect := w.enqueue()
		disconnect()
		unblock()
		f.blockSlot(t, f.target, w.slot)() // this write commits only after the node has processed the slot's queue
		w.requireStored(0)
		w.requireRetryAppliesOnce()
	})
	for i, tt := range []struct {
		name   string
		fault  pgproxy.Fault
		stored int
	}{
		{"before the commit arrives", pgproxy.HoldCommit(), 0},
		{"before the reply to the commit", pgproxy.StallCommitReply(), 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w := f.newWriters(t, storage.VideoID(fmt.Sprint("commit-", i)), routing.Slot(3+i))
			unblock, disconnect := w.enqueue()
			armed := f.arm(t, tt.fault.OnNth(2)) // the first commit belongs to the write that blocks the slot
			unblock()
			await(t, "the fault hits the commit", armed.Triggered())
			w.requireStored(tt.stored)
			disconnect()
			armed.Heal()
			await(t, "the database has ended the transaction", armed.Done())
			f.proxy.ResetAll() // otherwise the node waits 5 s for the stalled reply
			w.requireRetryAppliesOnce()
		})
	}
}

// writers holds one client for each protocol. All clients like the same video, each as a different user.
// All the likes belong to one slot, and carry an idempotency key.
type writers struct {
	*fixture
	t     *testing.T
	video storage.VideoID
	slot  routing.Slot
	likes map[string]func(context.Context) (*likewisev1.SetReactionResponse, error) // by protocol
}

func (f *fixture) newWriters(t *testing.T, video storage.VideoID, slot routing.Slot) *writers {
	t.Helper()
	w := &writers{fixture: f, t: t, video: video, slot: slot, likes: map[string]func(context.Context) (*likewisev1.SetReactionResponse, error){}}
	clients := apiclient.All(t)
	keys := keysInSlot(video, slot, len(clients))
	for i, client := range clients {
		token := testcluster.Token(t, string(keys[i].User))
		like := &likewisev1.SetReactionRequest{VideoId: string(video), Reaction: likewisev1.Reaction_LIKE, IdempotencyKey: "once"}
		w.likes[client.Name] = func(ctx context.Context) (*likewisev1.SetReactionResponse, error) {
			resp, err := client.Send(ctx, f.target, apiclient.NewRequest(token, like))
			reply, _ := resp.Message.(*likewisev1.SetReactionResponse)
			return reply, err
		}
	}
	return w
}

// send sends the likes of all clients concurrently. The returned function waits for the calls, and fails the test
// unless each call has returned a cancellation error.
func (w *writers) send(ctx context.Context) (requireCanceled func()) {
	results := map[string]func() error{}
	for protocol, like := range w.likes {
		results[protocol] = async(w.t, func() error {
			_, err := like(ctx)
			return err
		})
	}
	return func() {
		for protocol, result := range results {
			require.ErrorContains(w.t, result(), context.Canceled.Error(), protocol)
		}
	}
}

// enqueue sends each client's like, and waits until the node has queued the likes behind a write that waits for a
// lock. It returns two functions: unblock releases that lock, and disconnect cancels the clients' calls and waits
// until the node has noticed each cancellation.
func (w *writers) enqueue() (unblock, disconnect func()) {
	canceledCalls := func() int { return int(w.Metric(w.t, w.target, "likewise_regions_calls_total", "code=canceled")) }
	want := canceledCalls() + len(w.likes)
	unblock = w.blockSlot(w.t, w.target, w.slot)
	ctx, cancel := context.WithCancel(w.t.Context())
	requireCanceled := w.send(ctx)
	w.awaitQueuedWrites(w.t, w.target, len(w.likes))
	return unblock, func() {
		cancel()
		requireCanceled()
		wait.Until(w.t, "the node has canceled all calls", func() bool { return canceledCalls() == want })
	}
}

// requireStored checks how many reactions, change log entries and idempotency records the database has for each client.
func (w *writers) requireStored(perClient int) {
	for _, table := range []string{"reactions", "changes", "idempotency"} {
		var rows, users int
		require.NoError(w.t, w.db.QueryRow(w.t.Context(),
			"SELECT count(*), count(DISTINCT user_id) FROM "+table+" WHERE video_id = $1", w.video).Scan(&rows, &users))
		require.Equal(w.t, perClient*len(w.likes), rows, table)
		require.Equal(w.t, rows, users, table)
	}
}

func (w *writers) requireRetryAppliesOnce() {
	for protocol, like := range w.likes {
		resp, err := like(w.t.Context())
		require.NoError(w.t, err, protocol)
		require.True(w.t, resp.GetChanged(), protocol)
		require.Equal(w.t, likewisev1.Reaction_NONE, resp.GetPreviousReaction(), protocol)
		require.Equal(w.t, likewisev1.Reaction_LIKE, resp.GetReaction(), protocol)
	}
	w.requireStored(1)
	w.RequireCounts(w.t, w.video, int64(len(w.likes)), 0)
}
