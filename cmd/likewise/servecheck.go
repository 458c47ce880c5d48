package main

import (
	"cmp"
	"encoding/base64"
	"net"
	"net/netip"
	"strconv"
	"time"

	"likewise/routing"
	"likewise/storage"
	"likewise/storage/sqldb"
)

// check implements checker. It runs before the node connects to the database.
func (c *serveCmd) check() error {
	d := c.withDefaults()
	return gather(d.checkSelf(), d.checkDatabases(), d.checkTLS(), d.checkAuth(), d.checkPeers(), d.checkLimits(), d.checkServerConfig())
}

// checkServerConfig lets the package regions validate its settings.
func (c *serveCmd) checkServerConfig() error {
	return flagErrors((&node{flags: *c}).serverConfig().Validate())
}

func (c *serveCmd) checkSelf() error {
	var errs []error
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

func (c *serveCmd) checkTLS() error {
	if (c.TLSCert == "") == (c.TLSKey == "") {
		return nil
	}
	missing := map[bool]string{true: "tls-cert", false: "tls-key"}[c.TLSCert == ""]
	return wrongf(missing, "is missing: --tls-cert and --tls-key go together")
}

func (c *serveCmd) checkPeers() error {
	if c.alone() {
		return c.checkAlone()
	}
	return gather(c.checkTogether(), c.checkGossip(), checkListen("peer-listen", c.PeerListen), c.checkPeerAdvertise())
}

// given is the flag of a text, and the text.
type given struct{ flag, value string }

// checkAlone refuses what means nothing to a node without others.
func (c *serveCmd) checkAlone() error {
	var errs []error
	for _, g := range []given{
		{"gossip-key", c.GossipKey},
		{"gossip-second-key", c.GossipSecondKey},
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

// checkGossip lets the package membership validate its settings.
func (c *serveCmd) checkGossip() error {
	keys, err := c.gossipKeys()
	if err != nil {
		keys = gossipKeys{first: make([]byte, 32)} // prevents a second error about the key's length
	}
	cfg := (&node{flags: *c}).gossipConfig(routing.Node{}, keys, routing.Topology{})
	return gather(err, flagErrors(cfg.Validate()))
}

// isRemote reports whether somebody can be called at host:port.
func isRemote(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	port, ok := portOf(addr)
	return ok && port > 0 && host != ""
}

// gossipKeys holds the decoded values of --gossip-key and --gossip-second-key.
type gossipKeys struct{ first, second []byte }

func (c *serveCmd) gossipKeys() (gossipKeys, error) {
	first, firstErr := decodeGossipKey("gossip-key", c.GossipKey)
	second, secondErr := decodeGossipKey("gossip-second-key", c.GossipSecondKey)
	return gossipKeys{first, second}, gather(firstErr, secondErr)
}

func decodeGossipKey(flag, text string) ([]byte, error) {
	key, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return nil, wrongf(flag, "want base64, such as \"openssl rand -base64 32\" prints")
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

func (c *serveCmd) checkLimits() error {
	return gather(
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
		demoRange("limit-visitors", c.LimitVisitors, 0, 1_000_000),
		c.checkSweep(),
		demoRange("reconcile-rate", c.ReconcileRate, 0, 10_000),
		notLess("deleted-retention", c.DeletedRetention),
		between("commit-workers", c.CommitWorkers, storage.Slots),
		between("commit-batch", c.CommitBatch, 100_000),
		between("commit-queue", c.CommitQueue, 1_000_000),
		between("read-connections", c.ReadConnections, 10_000),
	)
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
