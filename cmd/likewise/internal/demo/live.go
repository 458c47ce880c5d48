package demo

import (
	"context"
	"fmt"
	"time"

	"likewise/deploy/local/workload"
	"likewise/regions/verify"
	"likewise/storage"
)

// liveEvery is how often the line of figures changes. It is a second, so that
// what happened since the last change is a rate.
const liveEvery = time.Second

// clearLine erases the line of figures on a terminal.
const clearLine = "\r\x1b[K"

// live keeps one line up to date until ctx ends. A figure that cannot be had
// right now is left as it was: the line never ends the demo.
func (p *show) live(ctx context.Context) error {
	ticker := time.NewTicker(liveEvery)
	defer ticker.Stop()
	defer fmt.Fprintln(p.cfg.Out)
	var l line
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		l.total, l.recent = p.traffic.Stats(), p.traffic.RecentStats()
		p.refresh(ctx, &l)
		fmt.Fprint(p.cfg.Out, clearLine, l)
	}
}

// line is what the line of figures says.
type line struct {
	total, recent workload.Stats
	forwarded     int64
	hot           storage.Recount
}

func (p *show) refresh(ctx context.Context, l *line) {
	if n, err := p.forwarded(ctx); err == nil {
		l.forwarded = n
	}
	if hot, err := p.store.Recount(ctx, workload.HotVideo); err == nil {
		l.hot = hot
	}
}

func (l line) String() string {
	rows, drift := l.hot.Rows, verify.Row{Stored: l.hot.Stored, Recount: l.hot.Rows}.Drift()
	return fmt.Sprintf("%s acknowledged (%d/s)  p50 %.0f ms  p99 %.0f ms  %s forwarded  video %q: %s likes, %s dislikes, drift %d",
		grouped(l.total.Acknowledged), l.recent.Acknowledged, milliseconds(l.recent.SetP50), milliseconds(l.recent.SetP99),
		grouped(l.forwarded), workload.HotVideo, grouped(rows.Likes), grouped(rows.Dislikes), drift)
}
