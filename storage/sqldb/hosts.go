package sqldb

import (
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"likewise/storage/guard"
	"likewise/storage/primary"
)

// hosts returns a URL's connection attempts, grouped by host. A host may have one attempt
// with TLS and one without.
func hosts(cfg *pgx.ConnConfig) [][]*pgconn.FallbackConfig {
	endpoints := append([]*pgconn.FallbackConfig{{Host: cfg.Host, Port: cfg.Port, TLSConfig: cfg.TLSConfig}}, cfg.Fallbacks...)
	var groups [][]*pgconn.FallbackConfig
	for i, endpoint := range endpoints {
		if i == 0 || endpoint.Host != endpoints[i-1].Host || endpoint.Port != endpoints[i-1].Port {
			groups = append(groups, nil)
		}
		last := &groups[len(groups)-1]
		*last = append(*last, endpoint)
	}
	return groups
}

// setHostOrder makes cfg try the hosts in the given order.
func setHostOrder(cfg *pgx.ConnConfig, groups [][]*pgconn.FallbackConfig) {
	endpoints := slices.Concat(groups...)
	cfg.Host, cfg.Port, cfg.TLSConfig, cfg.Fallbacks = endpoints[0].Host, endpoints[0].Port, endpoints[0].TLSConfig, endpoints[1:]
}

// shuffleHosts randomizes the order of a URL's hosts to balance connections across them.
// If a host is down, the driver still tries the next one.
func shuffleHosts(cfg *pgx.ConnConfig) {
	groups := hosts(cfg)
	rand.Shuffle(len(groups), func(i, j int) { groups[i], groups[j] = groups[j], groups[i] }) //nolint:gosec // not a secret
	setHostOrder(cfg, groups)
}

// lastPrimary remembers which host of a URL was most recently the primary. It is safe for
// concurrent use.
type lastPrimary struct{ host atomic.Pointer[string] }

// tryFirst moves the last known primary to the front of cfg's hosts. Other hosts may be
// down, and each would cost a timeout.
func (l *lastPrimary) tryFirst(cfg *pgx.ConnConfig) {
	last := l.host.Load()
	if last == nil || len(cfg.Fallbacks) == 0 {
		return
	}
	groups := hosts(cfg)
	if i := slices.IndexFunc(groups, func(g []*pgconn.FallbackConfig) bool { return hostPort(g[0].Host, g[0].Port) == *last }); i > 0 {
		setHostOrder(cfg, slices.Concat(groups[i:i+1], groups[:i], groups[i+1:]))
	}
}

// remember records the host of a successful connection.
func (l *lastPrimary) remember(host string) { l.host.Store(&host) }

func hostPort(host string, port uint16) string {
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}

// newTracker returns a Tracker that rejects servers other than PostgreSQL's current primary. It
// returns nil on CockroachDB, which has no primary.
func (db *DB) newTracker() *primary.Tracker {
	if db.SQL.Traits.gateways {
		return nil
	}
	t := &primary.Tracker{
		SQL: db.SQL.Text("check_primary"), FallbackSQL: db.SQL.Text("check_primary_fallback"),
		Unsupported: unsupported, OnChange: db.resetPools, Log: db.Log,
	}
	if !guard.Timeline {
		t.SQL = t.FallbackSQL
	}
	return t
}
