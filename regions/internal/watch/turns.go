package watch

import "slices"

// clientState holds the open streams of one client, and remembers which of their videos to load next. Hub.mu guards it.
type clientState struct {
	Client
	watchers []*watcher
	weight   int // the used part of Config.PerClient
	videos   int // the number of topics, summed over the watchers

	// watchers[nextWatcher].topics[nextTopic] is the next video of this client that startRound will consider loading.
	nextWatcher, nextTopic int
	// unvisited is the number of the client's watched videos that the current startRound call has not yet considered.
	unvisited int
	// round is the last round that loaded a video for this client.
	round int64
}

func (c *clientState) add(w *watcher) {
	c.watchers = append(c.watchers, w)
	c.weight += weight(len(w.topics))
	c.videos += len(w.topics)
}

func (c *clientState) remove(w *watcher) {
	i := slices.Index(c.watchers, w)
	c.watchers = slices.Delete(c.watchers, i, i+1)
	c.weight -= weight(len(w.topics))
	c.videos -= len(w.topics)

	if i < c.nextWatcher {
		c.nextWatcher--
	} else if i == c.nextWatcher {
		c.nextTopic = 0
	}
}

// peek returns the client's next video to load. The client must watch at least one video.
func (c *clientState) peek() *topic {
	for {
		c.nextWatcher %= len(c.watchers)
		if topics := c.watchers[c.nextWatcher].topics; c.nextTopic < len(topics) {
			return topics[c.nextTopic]
		}

		c.nextWatcher++
		c.nextTopic = 0
	}
}

// startRound chooses the videos to load in the next round, which is one pass of Run's loop. The clients take turns to
// add their videos, until the round has roundSize videos. The next round starts with the videos that did not fit.
func (h *Hub) startRound() (topics []*topic) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.round++
	queue := slices.DeleteFunc(h.turns, func(c *clientState) bool { return len(c.watchers) == 0 })

	// Signed-in clients may fill the first half of the round.
	for _, c := range queue {
		c.unvisited = c.videos
		for c.SignedIn && c.unvisited > 0 && len(topics) < roundSize/2 {
			topics = h.takeTurnLocked(c, topics)
		}
	}

	// A client within its equal share of the round never waits for other clients.
	for _, c := range queue {
		if c.videos <= roundSize/len(queue) {
			topics = h.takeTurnLocked(c, topics)
		}
	}

	// All clients share the rest of the round, in round-robin order.
	var finished []*clientState
	for len(queue) > 0 && len(topics) < roundSize {
		c := queue[0]
		queue = queue[1:]

		topics = h.takeTurnLocked(c, topics)
		if c.unvisited > 0 {
			queue = append(queue, c)
		} else {
			finished = append(finished, c)
		}
	}

	h.turns = slices.Concat(queue, finished)
	return topics
}

// takeTurnLocked appends the client's next video to round, the list of videos to load. If the client watches at most
// videosPerStream videos, it appends all of them, so that a small client never needs a second turn.
//
// A client over its rate limit still gets one video in each round, so that its streams slow down but never stop.
func (h *Hub) takeTurnLocked(c *clientState, round []*topic) []*topic {
	limit := len(round) + 1
	if c.videos <= videosPerStream {
		limit = len(round) + c.videos
	}

	for ; c.unvisited > 0 && len(round) < limit; c.unvisited-- {
		if t := c.peek(); t.round != h.round {
			overLimit := c.LimitLoads && !h.cfg.AllowLoad(c.Key)
			if overLimit && c.round == h.round {
				c.unvisited = 0
				break
			}

			c.round = h.round
			t.round = h.round
			round = append(round, t)
		}
		c.nextTopic++
	}
	return round
}
