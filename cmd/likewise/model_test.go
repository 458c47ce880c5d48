package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"likewise/cmd/likewise/internal/cli"
	"likewise/e2e/harness/apiclient"
	"likewise/e2e/harness/wait"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/auth"
	"likewise/storage"
	"likewise/storage/storagetest"
)

// R55, R58, R62: each pass runs all operations in a random order, beside two writers. LIKEWISE_SEED repeats the
// random choices, but not the timing.
func TestModelMatchesServiceAfterRandomOperations(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "on CockroachDB, snapshots lag behind the writes of this test")

	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("LIKEWISE_SEED"), "2"), 10, 64)
	require.NoError(t, err)
	t.Log("seed", seed)

	m := newModel(t, seed)
	m.step("import")

	for pass := range storagetest.Size(2, 6) {
		for _, name := range shuffled(m.random, slices.Sorted(maps.Keys(operations))) {
			m.step(name)
		}

		m.compareCopies()
		m.compareCounts()
		m.expire()

		// Replace the oldest user. Otherwise all users would soon be erased, and imports would store nothing.
		m.users = append(m.users[1:], fmt.Sprint("user-", pass))
	}
}

type (
	pair      struct{ video, user string }
	reactions = []storage.Reaction
)

// model predicts the stored reactions. If a writer and an operation race for a pair, the model allows either to win.
type model struct {
	t      *testing.T
	random *rand.Rand
	url    string
	node   *running
	client apiclient.Client

	videos, users []string
	rows          map[pair]storage.Reaction // the rows before the current step; NONE is a tombstone
	lastReacted   map[pair]time.Time        // the pair's tombstone is not older than this time
	states        map[string]string         // "disable" or "delete", by video
	erased        []string
	mergedInto    map[string][]string // the old ids of each user
	cleared       map[pair]reactions  // the reactions that an undo may restore; NONE means that it may restore nothing

	copied map[pair]storage.Reaction // an export, which the changes after cursor bring up to date
	cursor string

	// The following fields describe the current step.
	video, user string                    // the operation's subject
	clicks      map[pair]reactions        // the writers' acknowledged writes, in order
	stored      map[pair]storage.Reaction // the rows after the step
}

// newModel starts a node without limits, and without the job that would repair wrong counts.
func newModel(t *testing.T, seed uint64) *model {
	url := storagetest.EmptyURL(t)
	args := strings.Fields(`serve --dev-secret --listen 127.0.0.1:0 --ops-listen 127.0.0.1:0 --deadline 30s --video-ids [a-l]
		--limit-reactions 0 --limit-calls 0 --limit-bytes 0 --reconcile-rate 0 --tombstone-lifetime 10s --deleted-retention 1ms`)
	node := startNode(t, append(args, "--database-url", url))

	return &model{
		t: t, random: rand.New(rand.NewPCG(seed, 0)), url: url, node: node, client: apiclient.REST(t),
		videos:      strings.Fields("a b c d e f g h i j k l"),
		users:       strings.Fields("ann bob cy di ed"),
		lastReacted: map[pair]time.Time{},
		states:      map[string]string{},
		mergedInto:  map[string][]string{},
		cleared:     map[pair]reactions{},
	}
}

// click is a write of a writer, with its result.
type click struct {
	pair
	previous, desired storage.Reaction
	err               error
}

// step runs one operation beside two writers, and checks the writers' replies and all rows. The writers leave
// most pairs alone, so that the model can predict these pairs exactly.
func (m *model) step(name string) {
	pairs := m.shuffledPairs()
	m.video = pairs[0].video
	m.user = m.users[m.random.IntN(4)] // not the newest user

	for p := range withoutTombstones(m.rows) {
		m.lastReacted[p] = time.Now()
	}
	statesBefore := maps.Clone(m.states)

	stopFirst := m.startWriter(pairs[:10])
	stopSecond := m.startWriter(pairs[10:20])
	allowed := operations[name](m)
	clicks := append(stopFirst(), stopSecond()...)
	m.t.Logf("%s (video %s, user %s) beside %d clicks", name, m.video, m.user, len(clicks))

	m.stored = map[pair]storage.Reaction{}
	for _, row := range storagetest.Final(m.t, m.url).Rows {
		m.stored[pair{string(row.Key.Video), string(row.Key.User)}] = row.Reaction
	}

	overwritten := m.replay(clicks, statesBefore)

	for _, p := range slices.AppendSeq(pairs, maps.Keys(m.rows)) {
		// A later reaction replaces the tombstone of a clear.
		if slices.Max(slices.Concat(m.clicks[p], overwritten[p], reactions{m.stored[p]})) != storage.None {
			delete(m.cleared, p)
		}

		want := allowed(p)
		require.Subset(m.t, want, overwritten[p], "the previous reactions in the replies for %v", p)

		if want == nil || m.clicks[p] != nil {
			want = append(want, m.lastClick(p))
		}
		require.Contains(m.t, want, m.stored[p], "the row of %v", p)
	}

	m.rows = m.stored
}

// startWriter writes random reactions until stop is called. It returns after the first write.
func (m *model) startWriter(pairs []pair) (stop func() []click) {
	random := rand.New(rand.NewPCG(m.random.Uint64(), 0))
	started := make(chan struct{})
	var clicks []click

	stopJob := storagetest.RunJob(m.t, func(ctx context.Context) {
		for storage.Sleep(ctx, time.Millisecond) {
			p := pairs[random.IntN(len(pairs))]
			desired := storage.Reaction(random.IntN(3)) // the API's numbers are higher by one

			message, err := m.call(p.user, &likewisev1.SetReactionRequest{VideoId: p.video, Reaction: likewisev1.Reaction(desired + 1)})
			reply, _ := message.(*likewisev1.SetReactionResponse)
			clicks = append(clicks, click{p, storage.Reaction(reply.GetPreviousReaction() - 1), desired, err})

			if len(clicks) == 1 {
				close(started)
			}
		}
	})
	<-started

	return func() []click {
		stopJob()
		return clicks
	}
}

// replay fills m.clicks, and checks that only active videos accepted a click. It returns the reactions that the writers
// found instead of their own last click. Only the operation can have written these reactions.
func (m *model) replay(clicks []click, statesBefore map[string]string) map[pair]reactions {
	m.clicks = map[pair]reactions{}
	overwritten := map[pair]reactions{}

	for _, c := range clicks {
		if connect.CodeOf(c.err) == connect.CodeResourceExhausted && slices.Contains(m.erased, c.user) {
			require.Equal(m.t, m.lastClick(c.pair), c.desired, "a pending erasure refuses only a repeated reaction")
			continue
		}

		active := []bool{statesBefore[c.video] == "", m.states[c.video] == ""}
		require.Contains(m.t, active, c.err == nil, "the click on %v: %v", c.pair, c.err)

		if c.err != nil {
			require.Equal(m.t, connect.CodeFailedPrecondition, connect.CodeOf(c.err), c.err)
			continue
		}

		if c.previous != m.lastClick(c.pair) {
			overwritten[c.pair] = append(overwritten[c.pair], c.previous)
		}
		m.clicks[c.pair] = append(m.clicks[c.pair], c.desired)
	}

	return overwritten
}

// lastClick returns the reaction that a pair would have without the current operation.
func (m *model) lastClick(p pair) storage.Reaction {
	if clicks := m.clicks[p]; clicks != nil {
		return clicks[len(clicks)-1]
	}
	return m.rows[p]
}

// compareCopies checks the copy that the operation "export" began, and a new export.
func (m *model) compareCopies() {
	wait.Until(m.t, "the copy has caught up", func() bool {
		message, err := m.call("reader", &likewisev1.ListChangesRequest{Cursor: m.cursor}, auth.ScopeChanges)
		require.NoError(m.t, err)

		page, _ := message.(*likewisev1.ListChangesResponse)
		for _, c := range page.GetChanges() {
			m.copied[pair{c.GetVideoId(), c.GetUserId()}] = storage.Reaction(c.GetReaction() - 1)
		}

		m.cursor = page.GetCursor()
		return !page.GetMore()
	})
	require.Equal(m.t, withoutTombstones(m.rows), withoutTombstones(m.copied), "the copy")

	m.startCopy()
	require.Equal(m.t, withoutTombstones(m.rows), m.copied, "the export")
}

// compareCounts checks the counter shards, the SQL view and the API's counts.
func (m *model) compareCounts() {
	conn := storagetest.Conn(m.t, m.url)
	require.Zero(m.t, storagetest.Drift(m.t, conn))

	tallies := map[string]storage.Tally{}
	for p, reaction := range m.rows {
		tallies[p.video] = tallies[p.video].Plus(reaction.Tally())
	}

	for _, video := range m.videos {
		const query = "SELECT coalesce(max(likes), 0), coalesce(max(dislikes), 0) FROM video_counts WHERE video_id = $1"
		var view storage.Tally
		require.NoError(m.t, conn.QueryRow(m.t.Context(), query, video).Scan(&view.Likes, &view.Dislikes))
		require.Equal(m.t, tallies[video], view, "the view's row of %s", video)
	}

	wait.Until(m.t, "the API's counts equal the model", func() bool {
		return !slices.ContainsFunc(m.videos, func(video string) bool {
			message, _ := m.call("reader", &likewisev1.GetCountsRequest{VideoId: video}) // a deleted video has no counts
			reply, _ := message.(*likewisev1.GetCountsResponse)
			return tallies[video] != storage.Tally{Likes: reply.GetCounts().GetLikes(), Dislikes: reply.GetCounts().GetDislikes()}
		})
	})
}

// expire backdates the changes and tombstones, so that the node's sweeper deletes them during the next pass.
// It first waits until the sweeper has deleted the changes of the previous pass.
func (m *model) expire() {
	m.awaitNoRows("changes WHERE changed_at < now() - INTERVAL '7 days'")

	storagetest.Exec(m.t, storagetest.Conn(m.t, m.url), `UPDATE changes SET changed_at = changed_at - INTERVAL '8 days';
		UPDATE reactions SET updated_at = updated_at - INTERVAL '20 seconds'
		WHERE ctid IN (SELECT ctid FROM reactions WHERE reaction = 0 FOR UPDATE SKIP LOCKED)`)
	clear(m.lastReacted)
}

func (m *model) awaitNoRows(from string, args ...any) {
	conn := storagetest.Conn(m.t, m.url)
	wait.Until(m.t, "there are no "+from, func() bool { return storagetest.Number(m.t, conn, "SELECT count(*) FROM "+from, args...) == 0 })
}

func (m *model) call(user string, request proto.Message, scopes ...string) (proto.Message, error) {
	token, _ := cli.SigningFlags{}.Mint(user, time.Hour, scopes...) // without a token, the call fails
	reply, err := m.client.Send(m.t.Context(), apiclient.At(m.node.ops), apiclient.NewRequest(token, request))
	return reply.Message, err
}

// run runs a command. The command may fail only by reporting reactions as left, because the writers keep reacting.
// An undo may also find that its clear has just expired.
func (m *model) run(args ...string) (stdout, stderr string) {
	target := "--database-url=" + m.url
	if args[0] == "video" || args[0] == "clear" || args[0] == "user" && args[1] != "erase" {
		target = "--addr=" + m.node.ops
	}

	status, stdout, stderr := invoke(m.t, append(args, target)...)
	if status != cli.StatusOK {
		require.Regexp(m.t, "likewise: left |past its deadline", stderr)
	}

	return stdout, stderr
}

func (m *model) shuffledPairs() (pairs []pair) {
	for _, video := range m.videos {
		for _, user := range m.users {
			pairs = append(pairs, pair{video, user})
		}
	}

	return shuffled(m.random, pairs)
}

func shuffled[T any](random *rand.Rand, items []T) []T {
	random.Shuffle(len(items), reflect.Swapper(items))
	return items
}

func withoutTombstones(rows map[pair]storage.Reaction) map[pair]storage.Reaction {
	rows = maps.Clone(rows)
	maps.DeleteFunc(rows, func(_ pair, r storage.Reaction) bool { return r == storage.None })
	return rows
}
