// Package oldsnapshot exports for how long an open transaction has kept PostgreSQL from
// removing dead rows. Heads and counter shards change constantly, so their dead rows slow writes.
package oldsnapshot

import (
	"context"
	_ "embed"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// SQL reads the oldest backend_xmin of this database's sessions and of standbys' feedback.
// Every role may read that column; xact_start would need pg_read_all_stats. The statement
// skips VACUUM, whose snapshot keeps no rows. It includes its own snapshot, which the
// heartbeat advances on an idle database.
//
//go:embed oldest_xmin.sql
var SQL string

// Watcher samples the oldest snapshot.
type Watcher struct {
	pool     *pgxpool.Pool
	interval time.Duration
	age      prometheus.Gauge
}

// New registers the metric. The pool leads to the primary.
func New(pool *pgxpool.Pool, interval time.Duration, registerer prometheus.Registerer) *Watcher {
	return &Watcher{pool: pool, interval: interval, age: promauto.With(registerer).NewGauge(prometheus.GaugeOpts{
		Name: "likewise_storage_oldest_snapshot_seconds",
		Help: "For how long this node has seen the same oldest backend_xmin on the primary. High means that an open transaction keeps dead rows, and writes slow down.",
	})}
}

// Run samples until ctx ends. A failed sample leaves the metric unchanged.
func (w *Watcher) Run(ctx context.Context) {
	var oldest string
	var since time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(w.interval):
		}
		xmin, err := w.sample(ctx)
		if err != nil {
			continue // the heartbeat reports a primary that is down
		}
		now := time.Now()
		if xmin != oldest {
			oldest, since = xmin, now
		}
		w.age.Set(now.Sub(since).Seconds())
	}
}

// sampleTimeout equals the timeout of other reads, which share the pool.
const sampleTimeout = 4 * time.Second

func (w *Watcher) sample(ctx context.Context) (xmin string, err error) {
	ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	err = w.pool.QueryRow(ctx, SQL).Scan(&xmin)
	return xmin, err
}
