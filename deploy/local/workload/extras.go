package workload

import (
	"fmt"
	"math/rand/v2"
	"time"

	likewisev1 "likewise/proto/likewise/v1"
)

const (
	// maxRemembered bounds the requests that a client may send again, maxKept the
	// writes whose tokens it may send along.
	maxRemembered = 16
	maxKept       = 8
	// maxBatch bounds the videos of one look, as the service does.
	maxBatch = 100
)

// extras is the part of a plan that does what More asks for. It draws from a
// source of its own, so that the rest is as it is without.
type extras struct {
	more More
	rng  *rand.Rand
	// versions are what the client was told last of keys that it did not leave
	// to others since.
	versions map[Key]int64
	sent     []step     // under an idempotency key
	receipts []*Receipt // of acknowledged Sets
	fans     int        // likes once and for good so far
}

func newExtras(cfg Config, client int) *extras {
	return &extras{
		more:     cfg.More,
		rng:      rand.New(rand.NewPCG(^cfg.Seed, uint64(client))), //nolint:gosec // traffic must be repeatable
		versions: make(map[Key]int64),
	}
}

// may draws whether something happens that has a share.
func (e *extras) may(share float64) bool { return share > 0 && e.rng.Float64() < share }

// any draws a reaction, whatever it was before.
func (e *extras) any() likewisev1.Reaction {
	return []likewisev1.Reaction{likewisev1.Reaction_NONE, likewisev1.Reaction_LIKE, likewisev1.Reaction_DISLIKE}[e.rng.IntN(3)]
}

// extra draws a step that is not one of the usual ones, or none.
func (p *plan) extra() (step, bool) {
	e := p.extras
	dice := e.rng.Float64()
	for _, kind := range []struct {
		share float64
		draw  func() (step, bool)
	}{
		{e.more.HammerShare, p.hammer},
		{e.more.Repeats, p.again},
		{e.more.LedgerShare, p.fan},
		{e.more.LookShare, p.glance},
		{e.more.ShutShare, p.shut},
	} {
		if dice < kind.share {
			return kind.draw()
		}
		dice -= kind.share
	}
	return step{}, false
}

// hammer acts on a reaction that everybody fights over.
func (p *plan) hammer() (step, bool) {
	e := p.extras
	if e.more.Hammered == 0 {
		return step{}, false
	}
	n := e.rng.IntN(e.more.Hammered)
	s := step{
		key: Key{Video: fmt.Sprintf("%shammered-%d", p.prefix, n), User: fmt.Sprintf("user%s-hammered-%d", p.run, n)},
		far: e.rng.Int(), want: e.any(), apart: true,
	}
	switch dice := e.rng.IntN(20); {
	case dice < 5:
		s.shape = shapeGet
	case dice < 7:
		s.shape, s.copies, s.idempotencyKey = shapeDuplicate, 2, p.newKey()
	case dice < 10:
		s.idempotencyKey = p.newKey()
	case dice < 13:
		expected := e.versions[s.key]
		s.expected = &expected
	}
	return s, true
}

// condition is the version that a Set of a key expects, or none: the one that the
// client knows, one that was there before, or that of no reaction.
func (p *plan) condition(key Key) *int64 {
	e := p.extras
	if !e.may(e.more.Conditions) {
		return nil
	}
	expected := e.versions[key]
	switch dice := e.rng.IntN(10); {
	case dice == 0:
		expected = 0
	case dice < 3:
		expected = max(0, expected-1)
	}
	return &expected
}

// again sends a request of before once more, be it in another region; or another
// one under the same key.
func (p *plan) again() (step, bool) {
	e := p.extras
	if len(e.sent) == 0 {
		return step{}, false
	}
	s := e.sent[e.rng.IntN(len(e.sent))]
	s.shape, s.patience, s.copies = shapeSet, 0, 0
	s.was = p.belief(s.key)
	s.elsewhere, s.far = e.rng.IntN(2) == 0, e.rng.Int()
	switch e.rng.IntN(8) {
	case 0:
		s.want = opposite(s.want)
	case 1:
		expected := int64(1)
		if s.expected != nil {
			expected = *s.expected + 1
		}
		s.expected = &expected
	}
	return s, true
}

// fan likes a video that nobody ever dislikes or leaves, or looks at the counts of
// such. Each user does so once for each of them.
func (p *plan) fan() (step, bool) {
	e := p.extras
	if e.rng.IntN(2) == 0 {
		return p.glanceAt(p.ledgerVideo(e.rng.IntN(e.more.LedgerVideos))), true
	}
	user, video := e.fans/e.more.LedgerVideos, e.fans%e.more.LedgerVideos
	e.fans++
	s := step{
		key: Key{Video: p.ledgerVideo(video), User: fmt.Sprintf("fan%s-%d-%d", p.run, p.client, user)},
		was: likewisev1.Reaction_NONE, want: likewisev1.Reaction_LIKE, apart: true, once: true,
	}
	if e.rng.IntN(2) == 0 {
		s.idempotencyKey = p.newKey()
	}
	return s, true
}

func (p *plan) ledgerVideo(n int) string { return fmt.Sprintf("%sledger-%d", p.prefix, n) }

// glance looks at the counts of any video.
func (p *plan) glance() (step, bool) { return p.glanceAt(p.anyVideo()), true }

// anyVideo is one of the hot, the liked for good, and those that the client has
// come across.
func (p *plan) anyVideo() string {
	e := p.extras
	switch dice := e.rng.IntN(4); {
	case dice == 0 && e.more.LedgerShare > 0:
		return p.ledgerVideo(e.rng.IntN(e.more.LedgerVideos))
	case dice < 3 && len(p.touched) > 0:
		return p.touched[e.rng.IntN(len(p.touched))].Video
	default:
		return p.prefix + HotVideo
	}
}

// glanceAt looks at the counts of a video and, now and then, of others in the
// same call; with an age, or with the token of a write.
func (p *plan) glanceAt(video string) step {
	e := p.extras
	s := step{
		shape: shapeLook, key: Key{Video: video, User: fmt.Sprintf("user%s-%d-%d", p.run, p.client, 0)},
		far: e.rng.Int(), look: look{videos: []string{video}},
	}
	if e.may(e.more.Ages) {
		s.look.maxAge = []time.Duration{100 * time.Millisecond, 500 * time.Millisecond, time.Second, 3 * time.Second}[e.rng.IntN(4)]
	} else if len(e.receipts) > 0 && e.may(e.more.Tokens) {
		s.look.with, s.look.far = e.receipts[e.rng.IntN(len(e.receipts))], e.rng.IntN(3) > 0
		s.look.videos[0] = s.look.with.Key.Video
	}
	if e.may(e.more.Batches) {
		s.look.videos = p.several(s.look.videos[0])
	}
	return s
}

// several are distinct videos, the first of which is given: what a page shows, some
// of which the client has come across and most have numbers in a row.
func (p *plan) several(first string) []string {
	rng := p.extras.rng
	videos, seen := []string{first}, map[string]bool{first: true}
	page := rng.IntN(p.videos)
	for i := range rng.IntN(maxBatch) {
		video := p.numbered((page + i) % p.videos)
		if i%4 == 0 {
			video = p.anyVideo()
		}
		if !seen[video] {
			seen[video] = true
			videos = append(videos, video)
		}
	}
	return videos
}

// shut acts on the video that is disabled and enabled at present; see step.onShut.
func (p *plan) shut() (step, bool) {
	e := p.extras
	s := step{
		onShut: true, apart: true, key: Key{User: fmt.Sprintf("user%s-%d-%d", p.run, p.client, e.rng.IntN(p.users))},
		far: e.rng.Int(), want: e.any(),
	}
	switch dice := e.rng.IntN(20); {
	case dice < 6:
		s.shape = shapeLook
	case dice < 9:
		s.shape = shapeGet
	case dice < 14:
		s.idempotencyKey = p.newKey()
	}
	return s, true
}

// learn keeps the version that a reply told.
func (e *extras) learn(key Key, now State) {
	if e.more.Conditions > 0 || e.more.Hammered > 0 {
		e.versions[key] = now.Version
	}
}

// remember keeps a request under an idempotency key, to be sent again. The names
// of those on videos that are shut are resolved by then.
func (p *plan) remember(s step) {
	e := p.extras
	if e.more.Repeats == 0 || s.idempotencyKey == "" || s.once {
		return
	}
	s.onShut = false
	if len(e.sent) < maxRemembered {
		e.sent = append(e.sent, s)
	} else {
		e.sent[e.rng.IntN(maxRemembered)] = s
	}
}

// keep keeps a write, whose token may be sent along with a look.
func (p *plan) keep(r *Receipt) {
	e := p.extras
	switch {
	case e.more.Tokens == 0, r.Token == "":
	case len(e.receipts) < maxKept:
		e.receipts = append(e.receipts, r)
	default:
		e.receipts[e.rng.IntN(maxKept)] = r
	}
}
