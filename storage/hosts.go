package storage

import (
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"likewise/storage/primary"
)

// hosts are the ways to a database that a URL names, in groups: a host may have a
// way with TLS and one without.
func hosts(cfg *pgx.ConnConfig) [][]*pgconn.FallbackConfig {
	ways := append([]*pgconn.FallbackConfig{{Host: cfg.Host, Port: cfg.Port, TLSConfig: cfg.TLSConfig}}, cfg.Fallbacks...)
	var groups [][]*pgconn.FallbackConfig
	for i, way := range ways {
		if i == 0 || way.Host != ways[i-1].Host || way.Port != ways[i-1].Port {
			groups = append(groups, nil)
		}
		last := &groups[len(groups)-1]
		*last = append(*last, way)
	}
	return groups
}

// tryIn has a connection try hosts in this order.
func tryIn(cfg *pgx.ConnConfig, groups [][]*pgconn.FallbackConfig) {
	ways := slices.Concat(groups...)
	cfg.Host, cfg.Port, cfg.TLSConfig, cfg.Fallbacks = ways[0].Host, ways[0].Port, ways[0].TLSConfig, ways[1:]
}

// spread puts the hosts of a URL into an order of chance, so that each of them
// gets its part of the connections and the next one is tried where one is away.
func spread(cfg *pgx.ConnConfig) {
	groups := hosts(cfg)
	rand.Shuffle(len(groups), func(i, j int) { groups[i], groups[j] = groups[j], groups[i] }) //nolint:gosec // not a secret
	tryIn(cfg, groups)
}

// leader remembers which host of a URL was the primary last. It is safe for
// concurrent use.
type leader struct{ host atomic.Pointer[string] }

// preferred has a connection try first where the primary was last: hosts before it
// may be away, which each costs a time-out.
func (l *leader) preferred(cfg *pgx.ConnConfig) {
	last := l.host.Load()
	if last == nil || len(cfg.Fallbacks) == 0 {
		return
	}
	groups := hosts(cfg)
	slices.SortStableFunc(groups, func(a, b []*pgconn.FallbackConfig) int {
		return rank(a[0], *last) - rank(b[0], *last)
	})
	tryIn(cfg, groups)
}

func rank(way *pgconn.FallbackConfig, last string) int {
	if hostPort(way.Host, way.Port) == last {
		return 0
	}
	return 1
}

func hostPort(host string, port uint16) string {
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}

// newTracker returns nil on CockroachDB, which has no primary.
func (s *Store) newTracker() *primary.Tracker {
	if s.sql.dialect.gateways {
		return nil
	}
	t := &primary.Tracker{
		SQL: s.sql.text(checkPrimary), FallbackSQL: s.sql.text(checkPrimaryFallback),
		Unsupported: unsupported, OnChange: s.resetPools, Log: s.log,
	}
	if !guardTimeline {
		t.SQL = t.FallbackSQL
	}
	return t
}

// Identity returns the database's identity. It changes whenever the database may have
// lost writes: see package primary. It is empty on CockroachDB.
func (s *Store) Identity() string { return s.primary.Identity() }

// met takes note of where a connection led.
func (l *leader) met(host string) { l.host.Store(&host) }
