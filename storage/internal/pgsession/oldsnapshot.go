package pgsession

import (
	"context"
	_ "embed"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"likewise/storage"
)

// OldestSnapshotSQL returns the oldest backend_xmin of this database's sessions and of standbys. It avoids
// xact_start, which would need the role pg_read_all_stats. It ignores VACUUM, whose snapshot retains no dead rows. A
// result that stays the same means that a snapshot is being held. A database without clients causes no false alarm, because
// the nodes' periodic heartbeat writes keep advancing the transaction id.
//
//go:embed oldest_xmin.sql
var OldestSnapshotSQL string

// sampleInterval is the time between two measurements. An old snapshot slows writes only after minutes.
const sampleInterval = 5 * time.Second

// SnapshotWatcher periodically measures the age of PostgreSQL's oldest open snapshot, and exports it as a metric.
// VACUUM cannot remove row versions that an open snapshot may need. Writes update the same few
// rows constantly, so old versions pile up and slow the writes.
type SnapshotWatcher struct {
	pool *Pool
	idle func() bool
	age  prometheus.Gauge
}

// NewSnapshotWatcher returns a SnapshotWatcher and registers its snapshot age metric. pool must connect to the primary.
// The metric is 0 while idle returns true, because an idle node leaves no dead rows.
func NewSnapshotWatcher(pool *Pool, idle func() bool, registerer prometheus.Registerer) *SnapshotWatcher {
	age := promauto.With(registerer).NewGauge(prometheus.GaugeOpts{
		Name: "likewise_storage_oldest_snapshot_seconds",
		Help: "For how long this node has seen the same oldest backend_xmin on the primary. " +
			"High means that an open transaction keeps dead rows, and writes slow down.",
	})

	return &SnapshotWatcher{pool: pool, idle: idle, age: age}
}

// Run updates the snapshot age metric periodically until ctx ends. A failed query leaves the
// metric unchanged.
func (w *SnapshotWatcher) Run(ctx context.Context) {
	var oldest string
	var since time.Time

	for storage.Sleep(ctx, sampleInterval) {
		if w.idle() {
			oldest = ""
			w.age.Set(0)
			continue
		}

		xmin, err := w.sample(ctx)
		if err != nil {
			continue // not logged: the heartbeat loop already logs that the primary is down
		}

		now := time.Now()
		if xmin != oldest {
			oldest = xmin
			since = now
		}
		w.age.Set(now.Sub(since).Seconds())
	}
}

// sampleTimeout bounds one query for the oldest snapshot. It equals the timeout of the other
// reads that share the connection pool.
const sampleTimeout = 4 * time.Second

func (w *SnapshotWatcher) sample(ctx context.Context) (xmin string, err error) {
	ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()

	err = w.pool.QueryRow(ctx, OldestSnapshotSQL).Scan(&xmin)
	return xmin, err
}
