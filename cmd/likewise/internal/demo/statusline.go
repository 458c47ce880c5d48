package demo

import (
	"context"
	"fmt"
	"time"

	"likewise/cmd/likewise/internal/cli"
	"likewise/deploy/local/workload"
	"likewise/regions/verify"
	"likewise/storage"
)

// statusLine holds the figures that the demo shows on a terminal while traffic runs.
type statusLine struct {
	total, lastSecond workload.Stats
	forwarded         int64
	hotVideo          storage.Recount
}

// updateStatusLine redraws the status line each second until ctx ends.
// If a node or the database does not reply, the line keeps the previous figure.
func (t *trafficRun) updateStatusLine(ctx context.Context) {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	defer fmt.Fprintln(t.out)

	var line statusLine
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}

		line.total = t.workload.Stats()
		line.lastSecond = t.workload.RecentStats()
		if forwarded, err := t.forwardedCalls(ctx); err == nil {
			line.forwarded = forwarded
		}
		if recount, err := t.store.Recount(ctx, workload.HotVideo); err == nil {
			line.hotVideo = recount
		}

		fmt.Fprint(t.out, clearLine, line)
	}
}

func (l statusLine) String() string {
	rows := l.hotVideo.Rows
	drift := verify.Row{Stored: l.hotVideo.Stored, Recount: l.hotVideo.Rows}.Drift()
	return fmt.Sprintf("%s acknowledged (%d/s)  p50 %.0f ms  p99 %.0f ms  %s forwarded  video %q: %s likes, %s dislikes, drift %d",
		cli.WithCommas(l.total.Acknowledged), l.lastSecond.Acknowledged, milliseconds(l.lastSecond.SetP50), milliseconds(l.lastSecond.SetP99),
		cli.WithCommas(l.forwarded), workload.HotVideo, cli.WithCommas(rows.Likes), cli.WithCommas(rows.Dislikes), drift)
}
