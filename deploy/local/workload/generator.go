package workload

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"likewise/storage"
)

const (
	// hotShare is the probability that a client chooses the most popular video ([HotVideo]) for a new reaction.
	hotShare = 0.3
	// zipfSkew is the exponent of the Zipf distribution that sets the popularity of all videos except [HotVideo]. Of
	// 200 such videos, the 10 most popular are chosen more than half of the time.
	zipfSkew = 1.1

	// These constants limit how much a [generator] remembers for later requests: the keys that it can write again, the
	// Sets that it can resend, and the acknowledged Sets whose consistency tokens it can attach to reads.
	maxUsedKeys    = 64
	maxReplayable  = 16
	maxAckedWrites = 8
)

// step is a client's next action: either concurrent requests for one key, or one count read.
type step struct {
	requests  []request
	countRead *countRequest
	ordinary  bool // later ordinary steps may choose this step's key again
}

// request is a Set or Get that a client is about to send.
type request struct {
	Op
	region       int              // index into Config.Regions
	believed     storage.Reaction // the key's reaction as the client last saw it
	firstTimeout time.Duration    // if not zero, replaces Config.AttemptTimeout for the first attempt
}

// countRequest is a count read that a client is about to send.
type countRequest struct {
	user         storage.UserID
	videos       []storage.VideoID
	region       int // index into Config.Regions
	maxStaleness time.Duration
	tokenOf      *AckedWrite
}

// generator chooses random actions for one simulated client. Its choices are repeatable, given the same seed, client
// number, results of earlier requests, and [Workload.toggledVideo]. A generator is not safe for concurrent use.
type generator struct {
	cfg          Config
	client       int
	home         int // index of the client's region in Config.Regions
	rng          *rand.Rand
	zipf         *rand.Zipf
	toggledVideo func() storage.VideoID

	lastResult      map[Key]Result // the newest result of a Set, for each key
	usedKeys        []Key          // a sample of the keys of ordinary steps
	replayable      []request      // a sample of the Sets that carried an idempotency key
	ackedWrites     []*AckedWrite  // a sample of the writes that returned a consistency token
	idempotencyKeys int            // number of idempotency keys generated
	likeOnlyWrites  int            // number of likes generated for like-only videos
}

func newGenerator(cfg Config, client int, toggledVideo func() storage.VideoID) *generator {
	rng := rand.New(rand.NewPCG(cfg.Seed, uint64(client))) //nolint:gosec // the workload must be repeatable
	return &generator{
		cfg:          cfg,
		client:       client,
		home:         client % len(cfg.Regions),
		toggledVideo: toggledVideo,
		lastResult:   map[Key]Result{},
		rng:          rng,
		zipf:         rand.NewZipf(rng, zipfSkew, 1, uint64(cfg.Videos-1)), //nolint:gosec // Videos is positive
	}
}

// next returns the client's next step.
func (g *generator) next() step {
	// Each kind of step has one interval of [0, 1). These variables are the intervals' upper bounds.
	mix := g.cfg.Mix
	contended := mix.ContendedShare
	replay := contended + mix.ReplayShare
	likeOnly := replay + mix.LikeOnlyShare
	countRead := likeOnly + mix.CountReadShare
	toggled := countRead + mix.ToggledShare

	switch roll := g.rng.Float64(); {
	case roll < contended && mix.ContendedKeys > 0:
		return g.contendedStep()
	case roll >= contended && roll < replay && len(g.replayable) > 0:
		return g.replayStep()
	case roll < replay: // the chosen step has no key to use
		return g.ordinaryStep()
	case roll < likeOnly:
		return g.likeOnlyStep()
	case roll < countRead:
		return g.countReadStep(g.anyVideo())
	case roll < toggled:
		return g.toggledStep()
	default:
		return g.ordinaryStep()
	}
}

// ordinaryStep returns a client's next action in the basic workload, without the special operations that Config.Mix
// adds. The action usually consists of Sets, and sometimes of a Get or a count read.
func (g *generator) ordinaryStep() step {
	key := g.ordinaryKey()
	set := g.set(key, g.nextReaction(g.lastResult[key].Reaction))
	if g.chance(0.7) { // the other Sets simulate old apps, which send no idempotency key
		set.IdempotencyKey = g.newIdempotencyKey()
	}

	var requests []request
	switch percent := g.rng.IntN(100); {
	case percent < 10:
		return g.plainCountRead(key)
	case percent < 13:
		return g.get(key)
	case percent < 21: // duplicates
		requests = slices.Repeat([]request{set}, 2+g.rng.IntN(2))
	case percent < 25: // one user writes from two regions at once
		remote := g.set(key, g.nextReaction(storage.None))
		set.IdempotencyKey = ""
		remote.region = g.otherRegion()
		requests = []request{set, remote}
	case percent < 27: // the first attempt times out early, and the client retries
		set.IdempotencyKey = g.newIdempotencyKey()
		set.firstTimeout = time.Duration(1+g.rng.IntN(20)) * time.Millisecond
		requests = []request{set}
	default:
		if g.chance(g.cfg.Mix.ConditionalShare) {
			set.Expected = new(g.expectedVersion(key))
		}
		requests = []request{set}
	}

	g.keepForReplay(set)
	return step{requests: requests, ordinary: true}
}

// ordinaryKey picks the video and the user for a request. Half of the time it picks a pair that the client has used
// before, so that users also switch, undo and repeat their reactions.
func (g *generator) ordinaryKey() Key {
	switch {
	case len(g.usedKeys) > 0 && g.chance(0.5):
		return pick(g.rng, g.usedKeys...)
	case g.chance(hotShare):
		return Key{g.hotVideo(), g.anyUser()}
	default:
		return Key{g.video("video-%04d", int(g.zipf.Uint64())), g.anyUser()} //nolint:gosec // less than Config.Videos
	}
}

// nextReaction returns the reaction that a user chooses after the current reaction.
func (g *generator) nextReaction(current storage.Reaction) storage.Reaction {
	if current == storage.None {
		return pick(g.rng, storage.Like, storage.Like, storage.Like, storage.Dislike)
	}
	return pick(g.rng, storage.None, storage.None, opposite(current), opposite(current), current)
}

// expectedVersion picks the expected version for a conditional Set. It usually returns the key's version that the
// client saw last. Sometimes it returns an older version or 0, to provoke a version mismatch.
func (g *generator) expectedVersion(key Key) int64 {
	version := g.lastResult[key].Version
	switch percent := g.rng.IntN(100); {
	case percent < 10:
		return 0
	case percent < 30:
		return max(0, version-1)
	default:
		return version
	}
}

// observe tells the generator the results of the requests in s, so that later requests can build on them. writes[i] is
// nil unless ops[i] is an acknowledged Set.
func (g *generator) observe(s step, ops []Op, writes []*AckedWrite) {
	var newest *Op
	for i, op := range ops {
		if op.Kind == Set && op.HasResult() && (newest == nil || op.Result.Version > newest.Result.Version) {
			newest = &ops[i]
		}
		if writes[i] != nil && writes[i].Token != "" {
			g.ackedWrites = addToSample(g.rng, g.ackedWrites, writes[i], maxAckedWrites)
		}
	}

	if newest == nil {
		return
	}

	if _, used := g.lastResult[newest.Key]; !used && s.ordinary {
		g.usedKeys = addToSample(g.rng, g.usedKeys, newest.Key, maxUsedKeys)
	}
	g.lastResult[newest.Key] = newest.Result
}

func (g *generator) set(key Key, desired storage.Reaction) request {
	return request{Op: Op{Kind: Set, Key: key, Desired: desired}, region: g.home, believed: g.lastResult[key].Reaction}
}

func (g *generator) get(key Key) step {
	return step{requests: []request{{Op: Op{Kind: Get, Key: key}, region: g.home}}}
}

func (g *generator) plainCountRead(key Key) step {
	return step{countRead: &countRequest{user: key.User, videos: []storage.VideoID{key.Video}, region: g.home}}
}

func (g *generator) hotVideo() storage.VideoID { return storage.VideoID(g.cfg.VideoPrefix + HotVideo) }

func (g *generator) video(format string, n int) storage.VideoID {
	return storage.VideoID(g.cfg.VideoPrefix + fmt.Sprintf(format, n))
}

func (g *generator) anyUser() storage.UserID {
	return storage.UserID(fmt.Sprintf("user%s-%d-%d", g.cfg.RunID, g.client, g.rng.IntN(g.cfg.UsersPerClient)))
}

func (g *generator) newIdempotencyKey() string {
	g.idempotencyKeys++
	return fmt.Sprintf("%d-%d", g.client, g.idempotencyKeys)
}

// otherRegion returns the index of a random region that is not the client's own, if such a region exists.
func (g *generator) otherRegion() int {
	regions := len(g.cfg.Regions)
	return (g.home + 1 + g.rng.IntN(max(1, regions-1))) % regions
}

func (g *generator) chance(probability float64) bool { return g.rng.Float64() < probability }

func pick[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

// addToSample appends item to sample. If sample already has limit items, item replaces a random one.
func addToSample[T any](rng *rand.Rand, sample []T, item T, limit int) []T {
	if len(sample) < limit {
		return append(sample, item)
	}
	sample[rng.IntN(limit)] = item
	return sample
}

func opposite(r storage.Reaction) storage.Reaction {
	if r == storage.Like {
		return storage.Dislike
	}
	return storage.Like
}
