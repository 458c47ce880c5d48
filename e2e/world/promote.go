package world

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/deploy/local/postgres"
	"likewise/e2e/harness/pgproxy"
)

// Primary returns the server that takes writes: the one that was started first
// or, after Promote, the standby that took its place.
func (w *World) Primary() *postgres.Server {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.writer
}

// Standby returns the hot standby of a region, nil where there is none.
func (w *World) Standby(region string) *postgres.Standby { return w.standbys[region] }

// Proxy returns what stands between a node and the primary, nil unless
// Config.ProxiedDatabase says so. It stands at the primary's side of the network.
func (w *World) Proxy(node string) *pgproxy.Proxy { return w.proxies[node] }

// Promote ends the primary for good and has the standby of a region take its
// place; the most advanced one if region is empty, which with Config.Synchronous
// has all that was acknowledged. The nodes find it by themselves. The other
// standbys follow nobody from then on.
func (w *World) Promote(ctx context.Context, region string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, promoteTimeout, errPromoteTimeout)
	defer cancel()
	if err := w.primary.Crash(ctx); err != nil {
		return err
	}
	if region == "" {
		var err error
		if region, err = w.mostAdvanced(ctx); err != nil {
			return err
		}
	}
	standby := w.standbys[region]
	if standby == nil {
		return fmt.Errorf("promoting the standby of %q: %w", region, errNoStandby)
	}
	server, err := standby.Promote(ctx)
	if err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.writer = server
	return nil
}

const promoteTimeout = time.Minute

var (
	errPromoteTimeout = errors.New("the standby did not take the primary's place in time")
	errNoStandby      = errors.New("there is none: set Config.Standbys")
)

// mostAdvanced returns the region whose standby has most of the log. The primary
// sends no more by then.
func (w *World) mostAdvanced(ctx context.Context) (region string, err error) {
	most := int64(-1)
	for _, standby := range w.standbysInOrder() {
		if !standby.Runs() {
			continue
		}
		position, err := standby.Received(ctx)
		if err != nil {
			return "", err
		}
		if position > most {
			region, most = standby.Name(), position
		}
	}
	return region, nil
}

// promoted reports whether a standby has taken the primary's place.
func (w *World) promoted() bool { return w.Primary() != w.primary }

// StandbysFollow reports whether the primary sends its log to all standbys.
func (w *World) StandbysFollow(ctx context.Context) (bool, error) {
	conn, err := pgx.Connect(ctx, w.DatabaseURL())
	if err != nil {
		return false, fmt.Errorf("connecting to the primary: %w", err)
	}
	defer conn.Close(context.WithoutCancel(ctx)) //nolint:errcheck // the answer is in
	var following int
	err = conn.QueryRow(ctx, "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'").Scan(&following)
	if err != nil {
		return false, fmt.Errorf("asking the primary who follows it: %w", err)
	}
	return following >= len(w.standbys), nil
}
