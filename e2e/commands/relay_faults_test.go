//go:build faults

package commands

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/storagetest"
)

// like writes n likes. Every hundredth like is for the video x.
func (f *relayFixture) like(t *testing.T, userPrefix string, n int) {
	store := storagetest.Open(t, f.database)
	storagetest.WriteMany(t, store, n, func(i int) storage.Set {
		video := "cat"
		if i%100 == 0 {
			video = "x"
		}
		return storagetest.Set(video, fmt.Sprint(userPrefix, i), storage.Like)
	})
}

// acceptedIDs returns the number of different events that the receiver has accepted.
func (f *relayFixture) acceptedIDs() int {
	ids := map[string]bool{}
	for _, post := range f.accepted() {
		ids[post.id] = true
	}
	return len(ids)
}

// breakpoint lets a test stop a process during a POST. Its value is the number of POSTs until then.
type breakpoint struct{ atomic.Int64 }

// reply accepts a POST, except at the breakpoint. There, reply waits until the sender has exited.
func (b *breakpoint) reply(post delivery) int {
	if b.Add(-1) != 0 {
		return http.StatusOK
	}

	<-post.request.Context().Done()
	return http.StatusServiceUnavailable
}

// runUntil starts a command, and returns while the command waits for the reply to its nth POST.
func (b *breakpoint) runUntil(t *testing.T, n int, args []string) *running {
	b.Store(int64(n))
	sender := startCommand(t, args...)
	wait.Until(t, "the command reaches the breakpoint", func() bool { return b.Load() == 0 })
	return sender
}

// R27: the new likes change the page that the saved cursor gives.
func TestRelayStoppedWithinPageRepeatsNothing(t *testing.T) {
	t.Parallel()
	var pause breakpoint
	f := newRelayFixture(t, pause.reply)
	f.start(t).stop()

	for _, users := range []string{"a", "b", "c"} {
		f.like(t, users, 500)
		relay := pause.runUntil(t, 108, f.args)
		require.Equal(t, statusOK, relay.stop())
		require.Contains(t, relay.log.String(), `"delivered_events":107`)
	}

	f.start(t)
	wait.Until(t, "every change arrives", func() bool { return f.acceptedIDs() == 1500 })
	require.Len(t, f.accepted(), 1500)
}

// R27: the relay's cursor is from before the lost changes, so the cursor alone does not reveal the restore.
func TestRelayResetWaitsForResendAndEmptiesDeadLetters(t *testing.T) {
	t.Parallel()
	var pause breakpoint
	f := newRelayFixture(t, pause.reply)
	file, resend := f.useDeadLetters(t, `{"data":{"id":"old"}}`)
	f.start(t).stop()

	f.like(t, "lost", 2)
	pause.runUntil(t, 2, f.args).stop()
	storagetest.Exec(t, storagetest.Conn(t, f.database), "DELETE FROM changes; UPDATE slots SET next_offset = 1")

	sender := pause.runUntil(t, 1, resend)
	requireOutput(t, statusFailed, "wait for that command", resend...)
	awaitText(t, f.start(t).log, "wait for that command")
	require.Len(t, f.accepted(), 1)

	sender.Kill()
	f.await(t, "stream.reset")
	requireOutput(t, statusOK, `"delivered_events":0`, resend...)
	require.FileExists(t, file+".before-"+f.accepted()[1].id)
}

// useDeadLetters gives later relays a dead-letter file. It returns the file's path, and the command line of a resend.
func (f *relayFixture) useDeadLetters(t *testing.T, content string) (file string, resend []string) {
	file = f.cursorFile + ".dead"
	require.NoError(t, os.WriteFile(file, []byte(content), 0o644))

	f.args = append(f.args, "--dead-letter-file", file)
	return file, append([]string{"resend"}, f.args[slices.Index(f.args, "--webhook-secret"):]...)
}

// R27: the receiver refuses 1 % of the changes, and has one outage with the same status.
func TestRelayProcessKilledMissesNothing(t *testing.T) {
	t.Parallel()
	changes := 10_000
	if testing.Short() {
		changes = 2000
	}

	var pause breakpoint
	var outage atomic.Int64 // the number of POSTs until the outage ends
	var fixed atomic.Bool
	f := newRelayFixture(t, func(post delivery) int {
		if outage.Add(-1) >= 0 || post.Data.VideoID == "x" && !fixed.Load() {
			return http.StatusInternalServerError
		}
		return pause.reply(post)
	})

	relay := f.start(t)
	f.like(t, "user", changes)
	awaitText(t, relay.log, "give --dead-letter-file")
	relay.stop()

	const torn = `{"type":"reac`
	file, resend := f.useDeadLetters(t, torn)
	for round := range 5 {
		if round == 2 {
			outage.Store(int64(changes / 8))
		}
		pause.runUntil(t, changes/8, f.args).Kill()
	}

	f.start(t)
	bad := changes / 100
	wait.Until(t, "every good change arrives", func() bool { return f.acceptedIDs() == changes-bad })
	requireLike(t, f.node, "cat", "anna") // a bad event at the end of the log needs a later good event
	written := time.Now()

	read := func() string {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		return string(text)
	}
	wait.Until(t, "the relay's cursor has passed every change", func() bool {
		var saved struct{ Time time.Time }
		text, _ := os.ReadFile(f.cursorFile)
		require.NoError(t, json.Unmarshal(text, &saved))
		return saved.Time.After(written)
	})
	require.NotContains(t, read(), `"cat"`)

	info, err := os.Stat(file)
	require.NoError(t, err)
	require.EqualValues(t, 0o600, info.Mode())
	requireOutput(t, statusRefused, "events that remain", resend...)

	fixed.Store(true)
	pause.runUntil(t, bad/2, resend).Kill()
	requireOutput(t, statusOK, "finished", resend...)
	require.Equal(t, changes+1, f.acceptedIDs())
	require.Empty(t, read())
}
