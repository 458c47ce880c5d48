package main

import (
	"cmp"
	"encoding/base64"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"likewise/regions"
	"likewise/routing"
	"likewise/storage"
	"likewise/storage/sqldb"
)

// minSecret is the length of an HMAC-SHA256 key that loses no strength.
const minSecret = 32

// check implements checker.
func (c *serveCmd) check() error {
	d := c.withDefaults()
	return gather(d.checkSelf(), d.checkDatabases(), d.checkHTTP(), d.checkAuth(), d.checkPeers(), d.checkLimits(), d.checkCounts())
}

func (c *serveCmd) checkSelf() error {
	var errs []error
	if err := routing.Region(c.Region).Validate(); err != nil {
		errs = append(errs, wrongf("region", "%w", err))
	}
	if err := (routing.Node{Name: c.Name, Region: "any", Incarnation: 1}).Validate(); err != nil {
		errs = append(errs, wrongf("name", "%w", err))
	}
	if c.Listen == "" { // as of a variable that is set and empty
		errs = append(errs, wrongf("listen", "is empty: want host:port, such as 127.0.0.1:8080, or leave it out"))
	}
	if c.DatabaseURL == "" {
		errs = append(errs, wrongf("database-url", "is empty: want postgres://user:password@host:port/database"))
	}
	return gather(append(errs, checkListen("listen", c.Listen), checkListen("ops-listen", c.OpsListen))...)
}

func (c *serveCmd) checkDatabases() error {
	return gather(
		checkDatabase("database-url", c.DatabaseURL),
		checkSchema(c.Schema),
		checkDatabase("read-url", c.ReadURL),
		checkDatabase("sweep-url", c.SweepURL),
		checkDatabase("replica-url", c.ReplicaURL),
		notNegative("max-clock-offset", c.MaxClockOffset),
	)
}

// checkDatabase says nothing of the URL itself, which may hold a password.
func checkDatabase(flag, text string) error {
	if err := sqldb.CheckURL(text); err != nil && text != "" {
		return wrongf(flag, "%w", err)
	}
	return nil
}

// checkListen wants host:port, where no host is all interfaces.
func checkListen(flag, addr string) error {
	if _, ok := portOf(addr); ok || addr == "" {
		return nil
	}
	return wrongf(flag, "want host:port, such as 127.0.0.1:8080 or :8080, have %q", addr)
}

// portOf returns the port of a host:port.
func portOf(addr string) (uint64, bool) {
	_, number, err := net.SplitHostPort(addr)
	if err != nil {
		return 0, false
	}
	port, err := strconv.ParseUint(number, 10, 16)
	return port, err == nil
}

func (c *serveCmd) checkHTTP() error {
	var errs []error
	if (c.TLSCert == "") != (c.TLSKey == "") {
		missing := map[bool]string{true: "tls-cert", false: "tls-key"}[c.TLSCert == ""]
		errs = append(errs, wrongf(missing, "is missing: --tls-cert and --tls-key go together"))
	}
	if age := c.CountsHTTPMaxAge; age < 0 || age%time.Second != 0 {
		errs = append(errs, wrongf("counts-http-max-age", "want whole seconds, or 0 to forbid caching, have %s", age))
	}
	for _, origin := range c.CORSOrigins {
		if err := regions.CheckOrigin(origin); err != nil {
			errs = append(errs, wrongf("cors-origins", "%w", err))
		}
	}
	return gather(errs...)
}

func (c *serveCmd) checkPeers() error {
	if c.alone() {
		return c.checkAlone()
	}
	return gather(
		c.checkTogether(),
		c.checkGossip(),
		checkListen("peer-listen", c.PeerListen),
		c.checkPeerAdvertise(),
		c.checkProxy(),
		notNegative("gossip-rejoin", c.GossipRejoin),
		notNegative("peer-timeout", c.PeerTimeout),
	)
}

// given is the flag of a text, and the text.
type given struct{ flag, value string }

// checkAlone refuses what means nothing to a node without others.
func (c *serveCmd) checkAlone() error {
	var errs []error
	for _, g := range []given{
		{"gossip-key", c.GossipKey},
		{"gossip-advertise", c.GossipAdvertise},
		{"peer-listen", c.PeerListen},
		{"peer-advertise", c.PeerAdvertise},
		{"peer-ca", c.PeerCA},
		{"peer-cert", c.PeerCert},
		{"peer-key", c.PeerKey},
	} {
		if g.value != "" {
			errs = append(errs, wrongf(g.flag, "means nothing without --join or --gossip-listen: add one, or leave it out"))
		}
	}
	return gather(errs...)
}

// checkTogether wants what a node among others needs.
func (c *serveCmd) checkTogether() error {
	var errs []error
	for _, g := range []given{
		{"gossip-key", c.GossipKey},
		{"peer-ca", c.PeerCA},
		{"peer-cert", c.PeerCert},
		{"peer-key", c.PeerKey},
	} {
		if g.value == "" {
			errs = append(errs, wrongf(g.flag, "is missing: a node with --join or --gossip-listen needs it"))
		}
	}
	return gather(errs...)
}

func (c *serveCmd) checkGossip() error {
	var errs []error
	if _, err := c.gossipKey(); c.GossipKey != "" {
		errs = append(errs, err)
	}
	if _, err := netip.ParseAddrPort(anyHost(c.GossipListen)); err != nil {
		errs = append(errs, wrongf("gossip-listen", "want IP:port, such as 0.0.0.0:7946, have %q", c.GossipListen))
	}
	_, ipErr := netip.ParseAddr(c.GossipAdvertise)
	_, portErr := netip.ParseAddrPort(c.GossipAdvertise)
	if c.GossipAdvertise != "" && ipErr != nil && portErr != nil {
		errs = append(errs, wrongf("gossip-advertise", "want IP or IP:port, have %q", c.GossipAdvertise))
	}
	for _, seed := range c.Join {
		if !isRemote(seed) {
			errs = append(errs, wrongf("join", "want host:port of each node, such as eu-2:7946, have %q", seed))
		}
	}
	return gather(errs...)
}

func anyHost(addr string) string {
	if strings.HasPrefix(addr, ":") {
		return "0.0.0.0" + addr
	}
	return addr
}

// isRemote reports whether somebody can be called at host:port.
func isRemote(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	port, ok := portOf(addr)
	return ok && port > 0 && host != ""
}

func (c *serveCmd) gossipKey() ([]byte, error) {
	key, err := base64.StdEncoding.DecodeString(c.GossipKey)
	if n := len(key); err != nil || n != 16 && n != 24 && n != 32 {
		return nil, wrongf("gossip-key", "want 16, 24 or 32 bytes in base64, such as \"openssl rand -base64 32\" prints")
	}
	return key, nil
}

func (c *serveCmd) checkPeerAdvertise() error {
	switch {
	case c.PeerAdvertise != "" && !isRemote(c.PeerAdvertise):
		return wrongf("peer-advertise", "want host:port, such as eu-1:7947, have %q", c.PeerAdvertise)
	case everywhere(cmp.Or(c.PeerAdvertise, c.PeerListen)):
		return disagreef([]string{"peer-advertise", "peer-listen"}, "say at which host:port other nodes reach this one: --peer-listen %s takes calls at every address, which tells them none", c.PeerListen)
	default:
		return nil
	}
}

// everywhere reports whether an address names all interfaces and no one host.
func everywhere(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	ip, ipErr := netip.ParseAddr(host)
	return err == nil && (host == "" || ipErr == nil && ip.IsUnspecified())
}

// checkProxy says nothing of the URL itself, which may hold a password.
func (c *serveCmd) checkProxy() error {
	if c.PeerProxy == nil || c.PeerProxy.Scheme == "http" && c.PeerProxy.Host != "" {
		return nil
	}
	return wrongf("peer-proxy", "want http://host:port")
}

func (c *serveCmd) checkLimits() error {
	deadline, most := cmp.Or(c.Deadline, 5*time.Second), cmp.Or(c.MaxDeadline, 30*time.Second)
	var errs []error
	if most < deadline {
		errs = append(errs, disagreef([]string{"max-deadline", "deadline"}, "want at least --deadline (%s), have %s", deadline, most))
	}
	return gather(append(errs,
		notNegative("deadline", c.Deadline),
		notNegative("max-deadline", c.MaxDeadline),
		notNegative("idle-timeout", c.IdleTimeout),
		notNegative("drain-delay", c.DrainDelay),
		notNegative("drain-timeout", c.DrainTimeout),
		notNegative("idempotency-lifetime", c.IdempotencyLifetime),
		between("watch-streams", c.WatchStreams, 1_000_000),
		between("watch-streams-per-client", c.WatchStreamsPerClient, 1_000_000),
		demoRange("limit-reactions", c.LimitReactions, 0, 100_000_000),
		demoRange("limit-videos", c.LimitVideos, 0, 100_000_000),
		demoRange("limit-keys", c.LimitKeys, 0, 100_000_000),
		demoRange("limit-erasures", c.LimitErasures, 0, 100_000_000),
		demoRange("limit-calls", c.LimitCalls, 0, 100_000_000),
		demoRange("limit-cache-misses", c.LimitCacheMisses, 0, 100_000_000),
		demoRange("limit-waiting-writes", c.LimitWaitingWrites, 0, 100_000_000),
		c.checkSweep(),
		demoRange("reconcile-rate", c.ReconcileRate, 0, 10_000),
		notLess("deleted-retention", c.DeletedRetention),
		between("commit-workers", c.CommitWorkers, storage.Slots),
		between("commit-batch", c.CommitBatch, 100_000),
		between("commit-queue", c.CommitQueue, 1_000_000),
		between("read-connections", c.ReadConnections, 10_000),
	)...)
}

func (c *serveCmd) checkCounts() error {
	return gather(
		c.checkStale(),
		between("counts-videos", c.CountsVideos, 1_000_000_000),
		notNegative("counts-refresh", c.CountsRefresh),
		notNegative("counts-max-age", c.CountsMaxAge),
		notNegative("counts-max-stale", c.CountsMaxStale),
	)
}

// checkStale wants the age of counts that beat none to be no less than that of
// good ones, as far as both are known.
func (c *serveCmd) checkStale() error {
	age, stale := cmp.Or(c.CountsMaxAge, 2*time.Second), cmp.Or(c.CountsMaxStale, 60*time.Second)
	if stale >= age {
		return nil
	}
	return disagreef([]string{"counts-max-stale", "counts-max-age"}, "want at least --counts-max-age (%s), have %s", age, stale)
}

// notNegative wants a duration, where 0 takes the default.
func notNegative(flag string, d time.Duration) error {
	if d >= 0 {
		return nil
	}
	return wrongf(flag, "want more than 0, or 0 for the default, have %s", d)
}

// between wants 1 to most, where 0 takes the default.
func between(flag string, n, most int) error {
	if n >= 0 && n <= most {
		return nil
	}
	return wrongf(flag, "want 1 to %d, or 0 for the default, have %d", most, n)
}
