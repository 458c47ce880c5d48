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

// startRound chooses the topics of the next round. The clients take turns, and each turn adds one topic. If the round
// is full, the next round continues with the clients and the topics that had to wait.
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
		if t := h.takeTurnLocked(queue[0]); t != nil {
			topics, queue = append(topics, t), append(queue, queue[0])
		} else {
			finished = append(finished, queue[0])
		}
	}
	h.turns = slices.Concat(finished, queue)
	return topics
}

// takeTurnLocked returns the client's next topic that is not yet in the round. It returns nil if the client has no
// such topic, or has reached its limit on loads.
func (h *Hub) takeTurnLocked(c *clientState) *topic {
	for ; c.unvisited > 0; c.unvisited-- {
		t := c.peek()
		if t.round == h.round {
			c.nextTopic++
			continue
		}
		if c.LimitLoads && !h.cfg.AllowLoad(c.Key) {
			return nil
		}
		t.round = h.round
		return t
	}
	return nil
}
