package watch

import "slices"

// clientState holds the streams of one client, and the position of the client's next turn. Hub.mu guards it.
type clientState struct {
	Client
	watchers []*watcher
	weight   int // the used part of Config.PerClient
	videos   int // the number of topics, summed over the watchers

	// The client's next turn starts at watchers[nextWatcher].topics[nextTopic].
	nextWatcher, nextTopic int
	// unvisited is the number of the client's topics that the current round has not looked at.
	unvisited int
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

// peek returns the topic at which the client's next turn starts. The client must have a topic.
func (c *clientState) peek() *topic {
	for {
		c.nextWatcher %= len(c.watchers)
		if topics := c.watchers[c.nextWatcher].topics; c.nextTopic < len(topics) {
			return topics[c.nextTopic]
		}
		c.nextWatcher, c.nextTopic = c.nextWatcher+1, 0
	}
}

// startRound chooses the topics of the next round. The clients take turns. If the round is full, the next round
// continues with the clients and the topics that had to wait.
func (h *Hub) startRound() (topics []*topic) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.round++
	queue := slices.DeleteFunc(h.turns, func(c *clientState) bool { return len(c.watchers) == 0 })
	for _, c := range queue {
		c.unvisited = c.videos
	}
	var finished []*clientState
	for ; len(queue) > 0 && len(topics) < roundSize; queue = queue[1:] {
		c := queue[0]
		if topics = h.takeTurnLocked(c, topics); c.unvisited > 0 {
			queue = append(queue, c)
		} else {
			finished = append(finished, c)
		}
	}
	h.turns = slices.Concat(finished, queue)
	return topics
}

// takeTurnLocked appends a client's next topic to the round. A client with the videos of only one page
// appends them all, so that large clients do not delay the page's last video.
func (h *Hub) takeTurnLocked(c *clientState, round []*topic) []*topic {
	limit := len(round) + 1
	if c.videos <= videosPerStream {
		limit = len(round) + c.videos
	}
	for ; c.unvisited > 0 && len(round) < limit; c.unvisited-- {
		if t := c.peek(); t.round != h.round {
			if c.LimitLoads && !h.cfg.AllowLoad(c.Key) {
				c.unvisited = 0
				break
			}
			t.round, round = h.round, append(round, t)
		}
		c.nextTopic++
	}
	return round
}
