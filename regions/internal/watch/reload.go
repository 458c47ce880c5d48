package watch

import (
	"cmp"
	"context"
	"slices"
	"time"
)

// maxReloads limits the videos that the Hub reloads for one Class after one poll.
const maxReloads = 1000

// reload loads the cache misses that Run reports, for the streams of one class, until misses is closed.
// Run reports a skipped video again after the next poll.
func (h *Hub) reload(ctx context.Context, class Class, misses <-chan []*topic) {
	for topics := range misses {
		now := time.Now()
		due := h.dueReloads(class, topics, now)
		if len(due) == 0 {
			continue
		}

		slices.SortFunc(due, func(a, b *topic) int { return cmp.Compare(b.priority[class], a.priority[class]) })
		due = due[:min(len(due), maxReloads)]

		for _, t := range due {
			t.reloadedAt[class] = now
		}
		h.load(ctx, due)
	}
}

// dueReloads returns the topics that a client of the class may reload now, and sets their priorities.
//
// A priority is the time since the video's last reload, divided by the number of videos that the client watches.
// So on a busy node, all clients get equally many reloads a second. A shared video gets the highest priority of
// its clients, so that a client with many videos cannot delay the video for other clients.
func (h *Hub) dueReloads(class Class, topics []*topic, now time.Time) (due []*topic) {
	h.mu.Lock()
	defer h.mu.Unlock()

	for _, t := range topics {
		waited := now.Sub(t.reloadedAt[class]).Seconds()
		t.priority[class] = 0

		for l := t.watchers.next; l != nil; l = l.next {
			client := l.watcher.client
			priority := waited / float64(client.videos)
			withinRate := client.ReloadRate == 0 || priority >= 1/float64(client.ReloadRate)
			if client.Class == class && withinRate {
				t.priority[class] = max(t.priority[class], priority)
			}
		}

		if t.priority[class] > 0 {
			due = append(due, t)
		}
	}
	return due
}
