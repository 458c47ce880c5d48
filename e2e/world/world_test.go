package world_test

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/workload"
	"likewise/e2e/harness/netsim"
	"likewise/e2e/world"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/verify"
	"likewise/routing"
	"likewise/storage"
)

// patience is how long a test waits for what should happen soon: the machine may
// be busy.
const patience = time.Minute

// start builds a world and logs the ends of its nodes' logs if the test fails.
func start(t *testing.T, change func(*world.Config)) *world.World {
	t.Helper()
	likewise, err := binary()
	require.NoError(t, err)
	cfg := world.Config{Binary: likewise, NodesPerRegion: 1, Seed: 1, Progress: func(line string) { t.Log(time.Now().Format("15:04:05.000"), line) }}
	if change != nil {
		change(&cfg)
	}
	w, err := world.Start(t.Context(), cfg)
	require.NoError(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			for _, n := range w.Nodes() {
				t.Logf("the log of %s ends with\n%s", n.Name(), n.LogTail())
			}
		}
		require.NoError(t, w.Close(context.WithoutCancel(t.Context())))
	})
	return w
}

func healthy(t *testing.T, w *world.World) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	began := time.Now()
	require.NoError(t, w.AwaitHealthy(ctx))
	t.Logf("healthy after %s", time.Since(began).Round(time.Millisecond))
}

func like(ctx context.Context, w *world.World, n *cluster.Node, video, user string) error {
	token, err := w.Token(user)
	if err != nil {
		return err
	}
	door := workload.Dial(w.Clients(n.Region()), n.Addr())
	_, err = door.SetReaction(verify.WithToken(ctx, token), &likewisev1.SetReactionRequest{VideoId: video, Reaction: likewisev1.Reaction_LIKE})
	return err
}

// fansAtOnce is how many fans there are at each node at any time.
const fansAtOnce = 3

// fans like a video, one after the other, through all nodes.
type fans struct {
	world *world.World
	video string
	stop  func()

	mu    sync.Mutex
	liked []string // those whose like was acknowledged; guarded by mu
}

func gather(t *testing.T, w *world.World, video string) *fans {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	f := &fans{world: w, video: video}
	var running sync.WaitGroup
	for _, n := range w.Nodes() {
		for at := range fansAtOnce {
			running.Go(func() {
				for i := at; ctx.Err() == nil; i += fansAtOnce {
					f.like(context.WithoutCancel(ctx), n, fmt.Sprintf("fan-%d-of-%s", i, n.Name()))
				}
			})
		}
	}
	f.stop = sync.OnceFunc(func() {
		cancel()
		running.Wait()
	})
	t.Cleanup(f.stop)
	return f
}

func (f *fans) like(ctx context.Context, n *cluster.Node, user string) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if like(ctx, f.world, n, f.video, user) != nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.liked = append(f.liked, user)
}

func (f *fans) count() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.liked)
}

// more waits until further likes were acknowledged.
func (f *fans) more(t *testing.T) {
	t.Helper()
	until := f.count() + 50
	require.Eventually(t, func() bool { return f.count() >= until }, patience, 10*time.Millisecond)
}

// requireKept sees that the database has all that was acknowledged.
func (f *fans) requireKept(t *testing.T) {
	t.Helper()
	f.stop()
	recount, err := f.world.Store().Recount(t.Context(), storage.VideoID(f.video))
	require.NoError(t, err)
	require.Equal(t, recount.Rows, recount.Stored)
	t.Logf("%d likes were acknowledged, %d are there", len(f.liked), recount.Rows.Likes)
	for _, user := range f.liked {
		slot := storage.Slot(routing.SlotOf(f.video, user))
		state, err := f.world.Store().Get(t.Context(), slot, storage.VideoID(f.video), storage.UserID(user))
		require.NoError(t, err)
		require.Equal(t, storage.Like, state.Reaction, user)
	}
}

// refuses waits until a node refuses a write, in time.
func refuses(t *testing.T, w *world.World, n *cluster.Node, video string) {
	t.Helper()
	i := 0
	require.Eventually(t, func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		i++
		return like(ctx, w, n, video, fmt.Sprintf("hopeful-%d", i)) != nil
	}, patience, 10*time.Millisecond)
}

func TestAWorld(t *testing.T) {
	w := start(t, func(c *world.Config) {
		c.Standbys, c.Synchronous, c.SmallDisk, c.ProxiedDatabase = true, true, true, true
	})
	eu := w.Node("eu-1")

	t.Run("keeps what was acknowledged when its database crashes", func(t *testing.T) {
		f := gather(t, w, "crash")
		f.more(t)
		require.NoError(t, w.Primary().Crash(t.Context()))
		require.False(t, w.Primary().Runs())
		began := time.Now()
		require.NoError(t, w.Primary().Restart(t.Context()))
		t.Logf("it was back after %s", time.Since(began))
		f.more(t)
		t.Logf("50 likes after %s", time.Since(began))
		healthy(t, w)
		f.requireKept(t)
	})
	t.Run("refuses writes while its database takes none", func(t *testing.T) {
		require.NoError(t, w.Primary().Set(t.Context(), "default_transaction_read_only", "on"))
		refuses(t, w, eu, "read-only")
		require.NoError(t, w.Primary().Reset(t.Context(), "default_transaction_read_only"))
		healthy(t, w)
	})
	t.Run("gets over a disk that is full", func(t *testing.T) {
		f := gather(t, w, "full")
		f.more(t)
		require.NoError(t, w.Primary().FillDisk())
		refuses(t, w, eu, "full")
		require.NoError(t, w.Primary().FreeDisk())
		if !w.Primary().Runs() {
			require.NoError(t, w.Primary().Restart(t.Context()))
		}
		healthy(t, w)
		f.requireKept(t)
	})
	t.Run("is not healthy without a standby, and is with it again", func(t *testing.T) {
		us := w.Standby("us")
		require.NoError(t, us.Crash(t.Context()))
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		require.ErrorContains(t, w.AwaitHealthy(ctx), "not all standbys follow")
		require.NoError(t, us.Restart(t.Context()))
		healthy(t, w)
	})
	t.Run("has standbys that follow again after a cut", func(t *testing.T) {
		cut := w.Network().Impair(netsim.Impairment{Cut: true}, netsim.Bidirectional(netsim.Link{From: "primary", To: "us-standby"})...)
		defer cut.Heal()
		require.Eventually(t, func() bool { // longer than they wait for each other
			follow, err := w.StandbysFollow(t.Context())
			return err == nil && !follow
		}, patience, 50*time.Millisecond)
		require.Positive(t, cut.Affected())
		cut.Heal()
		healthy(t, w)
	})
	t.Run("loses nothing when a standby takes the primary's place", func(t *testing.T) {
		old := w.Primary()
		f := gather(t, w, "promotion")
		f.more(t)
		require.NoError(t, w.Promote(t.Context(), ""))
		require.NotSame(t, old, w.Primary())
		f.more(t)
		healthy(t, w)
		f.requireKept(t)
	})
	t.Run("leaves nothing", func(t *testing.T) {
		at, err := url.Parse(w.DatabaseURL())
		require.NoError(t, err)
		require.NoError(t, w.Close(t.Context()))
		require.NoDirExists(t, w.Dir())
		for folder := range strings.SplitSeq(at.Query().Get("host"), ",") {
			require.NoDirExists(t, filepath.Dir(folder))
		}
		requireNothingLeft(t)
		require.NoError(t, w.Close(t.Context()), "closing again does nothing")
	})
}

func TestAFailedStartLeavesNothing(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	_, err := world.Start(t.Context(), world.Config{Binary: "/bin/false", Standbys: true, SmallDisk: true})
	require.ErrorContains(t, err, "migrating the database")
	requireNothingLeft(t)
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, left)
}

func TestABuildThatFailsIsNoOtherBuild(t *testing.T) {
	t.Parallel()
	dir, cause := t.TempDir(), errors.New("no such compiler")
	var asked []string
	_, err := world.Start(t.Context(), world.Config{
		Binary: "/bin/false", NodesPerRegion: 1, Dir: dir,
		NodeBinary: func(_ context.Context, folder, node string) (string, error) {
			asked = append(asked, node)
			require.DirExists(t, folder)
			if node == "us-1" {
				return "", cause
			}
			return "", nil
		},
	})
	require.ErrorIs(t, err, cause)
	require.ErrorContains(t, err, "us-1")
	require.Equal(t, []string{"eu-1", "us-1"}, asked)
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, left)
}

func TestAStartThatWasGivenUpLeavesNothing(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	_, err := world.Start(ctx, world.Config{
		Binary: "/bin/true", Standbys: true,
		Progress: func(line string) {
			if strings.Contains(line, "standbys") {
				cancel()
			}
		},
	})
	require.ErrorIs(t, err, context.Canceled)
	requireNothingLeft(t)
}

func TestAWrongConfigurationIsNamed(t *testing.T) {
	t.Parallel()
	_, err := world.Start(t.Context(), world.Config{Regions: []string{"primary"}, NodesPerRegion: -1, Standbys: true, Synchronous: true})
	for _, field := range []string{"Binary", "Regions", "NodesPerRegion", "Standbys"} {
		require.ErrorContains(t, err, field)
	}
}

// requireNothingLeft sees that this process has neither children nor mounts.
func requireNothingLeft(t *testing.T) {
	t.Helper()
	stats, err := filepath.Glob("/proc/[0-9]*/stat")
	require.NoError(t, err)
	for _, path := range stats {
		stat, err := os.ReadFile(path)
		if err != nil {
			continue // it has just ended
		}
		_, rest, _ := strings.Cut(string(stat), ") ")
		require.NotEqual(t, strconv.Itoa(os.Getpid()), strings.Fields(rest)[1], string(stat))
	}
	mounts, err := os.ReadFile("/proc/self/mounts")
	require.NoError(t, err)
	require.NotContains(t, string(mounts), "likewise")
}
