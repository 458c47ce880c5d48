package membership

import (
	"cmp"
	"context"
	"errors"
	"log"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"likewise/storage/failurelog"
)

const (
	// maxMetadataSize is the size limit of a node's gossip metadata (an entry as JSON), in bytes. memberlist
	// panics on longer metadata.
	maxMetadataSize = memberlist.MetaMaxSize
	// pushPullInterval is how often a node exchanges its whole member list with another node.
	// The exchange repairs lost broadcasts. memberlist's default is 30 s.
	pushPullInterval = 15 * time.Second
	// streamTimeout limits one exchange of member lists, such as an attempt to join a seed. It is half of
	// memberlist's default, so that an attempt that hangs in a network partition is retried sooner.
	streamTimeout = 5 * time.Second
	// leaveTimeout is how long a stopping node waits for memberlist to broadcast that the node leaves. If all
	// nodes stop at once, no node remains to receive the broadcast, so the wait lasts the whole timeout.
	leaveTimeout = time.Second
	// dialTimeout is how long acceptsConnections waits for a TCP connection to open.
	dialTimeout = 500 * time.Millisecond
	// parallelPings is how many pings isRunning sends to a process at once. One answer is enough; isRunning sends
	// several pings because UDP may lose packets.
	parallelPings = 3
)

type dialFunc func(ctx context.Context, network, addr string) (net.Conn, error)

// testHooks let tests replace the network. Both fields are nil in production.
type testHooks struct {
	configure func(*memberlist.Config)
	dial      dialFunc
}

// cluster is this node's running instance of hashicorp/memberlist, the library that implements gossip.
type cluster struct {
	list     *memberlist.Memberlist
	delegate *delegate
	addr     netip.AddrPort // the advertised address
	dial     dialFunc
}

// newCluster starts memberlist with its default settings for a LAN. This node's gossip metadata starts empty, so
// other nodes do not route calls to it yet.
func newCluster(g *Gossip) (*cluster, error) {
	d := &delegate{g: g, self: g.latest.Load().self.identity, conflictLog: rate.Sometimes{First: 1, Interval: time.Minute}}
	keyring, err := newKeyring(g.cfg)
	if err != nil {
		return nil, err
	}

	conf := memberlist.DefaultLANConfig()
	conf.Name = d.self.String()
	conf.Keyring = keyring
	conf.PushPullInterval = pushPullInterval
	conf.TCPTimeout = streamTimeout
	conf.Delegate = d
	conf.Events = d
	conf.Conflict = d
	conf.Logger = log.New(newLogWriter(g.log), "", 0)

	bind, _ := parseBindAddr(g.cfg.BindAddr)                // checked by Validate
	advertise, _ := parseAdvertiseAddr(g.cfg.AdvertiseAddr) // checked by Validate
	conf.BindAddr = bind.Addr().String()
	conf.BindPort = int(bind.Port())
	conf.AdvertisePort = cmp.Or(int(advertise.Port()), conf.BindPort)
	if advertise.IsValid() {
		conf.AdvertiseAddr = advertise.Addr().String()
	}

	if g.testHooks.configure != nil {
		g.testHooks.configure(conf)
	}
	dial := g.testHooks.dial
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}

	list, err := memberlist.Create(conf)
	if err != nil {
		return nil, err
	}

	// Copy this node's address now, and do not call list.LocalNode later. LocalNode returns a pointer to memory
	// that list.UpdateNode modifies, so a later read would be a data race.
	return &cluster{list: list, delegate: d, addr: addrOf(list.LocalNode()), dial: dial}, nil
}

// newKeyring returns a keyring that encrypts with cfg.Key, and decrypts with cfg.Key or cfg.SecondKey.
func newKeyring(cfg GossipConfig) (*memberlist.Keyring, error) {
	if len(cfg.SecondKey) == 0 {
		return memberlist.NewKeyring(nil, cfg.Key)
	}
	return memberlist.NewKeyring([][]byte{cfg.SecondKey}, cfg.Key)
}

func addrOf(n *memberlist.Node) netip.AddrPort {
	ip, _ := netip.AddrFromSlice(n.Addr)
	return netip.AddrPortFrom(ip.Unmap(), n.Port)
}

// setMetadata replaces this node's gossip metadata, and waits up to timeout for the broadcast. Do not call it
// after c.leave. Do not call it concurrently, because older metadata could then overwrite newer metadata.
func (c *cluster) setMetadata(metadata []byte, timeout time.Duration) error {
	c.delegate.offered.Store(string(metadata))

	for {
		// Repeat UpdateNode until memberlist has stored the new metadata. memberlist can drop the update without an
		// error if, at the same moment, it is denying a report that this node is dead.
		err := c.list.UpdateNode(timeout)
		if c.delegate.stored.Load() == string(metadata) {
			return err
		}
	}
}

// join exchanges member lists with the node at addr.
func (c *cluster) join(addr netip.AddrPort) error {
	_, err := c.list.Join([]string{addr.String()})
	return err
}

func (c *cluster) leave() error    { return c.list.Leave(leaveTimeout) }
func (c *cluster) shutdown() error { return c.list.Shutdown() }

// isRunning reports whether process m answers a ping now. The member list cannot tell, because it shows a crashed
// process as alive for several seconds. The ping names m, so a different process at m's address does not answer.
func (c *cluster) isRunning(ctx context.Context, m member) bool {
	if m.gossipAddr == c.addr || !c.acceptsConnections(ctx, m.gossipAddr) {
		return false
	}

	results := make(chan error, parallelPings)
	for range parallelPings {
		go func() {
			_, err := c.list.Ping(m.identity.String(), net.UDPAddrFromAddrPort(m.gossipAddr))
			results <- err
		}()
	}

	answered := false
	for range parallelPings {
		if err := <-results; err == nil {
			answered = true
		}
	}
	return answered
}

func (c *cluster) acceptsConnections(ctx context.Context, addr netip.AddrPort) bool {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()

	conn, err := c.dial(ctx, "tcp", addr.String())
	if err != nil {
		return false
	}

	conn.Close()
	return true
}

// delegate receives memberlist's callbacks. memberlist holds its own lock while it calls the Notify methods, so
// these methods must not call memberlist.
type delegate struct {
	g           *Gossip
	self        identity
	offered     atomic.Value // string: the metadata that this node passes to memberlist
	stored      atomic.Value // string: the metadata that memberlist holds for this node
	conflictLog rate.Sometimes
}

func (d *delegate) NodeMeta(int) []byte {
	metadata, _ := d.offered.Load().(string)
	return []byte(metadata)
}

// memberlist.Delegate requires these methods, but this package sends no messages of its own.

func (*delegate) NotifyMsg([]byte)                {}
func (*delegate) GetBroadcasts(int, int) [][]byte { return nil }
func (*delegate) LocalState(bool) []byte          { return nil }
func (*delegate) MergeRemoteState([]byte, bool)   {}

func (d *delegate) NotifyJoin(n *memberlist.Node) { d.NotifyUpdate(n) }

func (d *delegate) NotifyUpdate(n *memberlist.Node) {
	id, ok := parseIdentity(n.Name)
	switch {
	case !ok: // the member is not a Likewise node
	case id == d.self:
		d.stored.Store(string(n.Meta))
	default:
		d.g.update(func(s *state) { s.markAlive(d.memberOf(id, n)) })
	}
}

func (d *delegate) NotifyLeave(n *memberlist.Node) {
	if id, ok := parseIdentity(n.Name); ok {
		d.g.update(func(s *state) { s.markDead(id, time.Now()) })
	}
}

// NotifyConflict is called by memberlist when two processes at different addresses have the same name and
// incarnation. The call can repeat with every gossip message, so NotifyConflict logs at most once a minute.
func (d *delegate) NotifyConflict(existing, other *memberlist.Node) {
	d.g.metrics.identityConflicts.Inc()
	if existing.Name == d.self.String() {
		d.g.update(func(s *state) { s.duplicate = new(d.memberOf(d.self, other)) })
	}

	d.conflictLog.Do(func() {
		d.g.log.Error("two processes have the same name and incarnation; give each node its own name and all nodes the same database",
			zap.String("identity", existing.Name),
			zap.String("peer", existing.Address()),
			zap.String("other_peer", other.Address()))
	})
}

func (d *delegate) memberOf(id identity, n *memberlist.Node) member {
	e, err := decodeEntry(id, n.Meta)
	if err != nil {
		d.g.log.Warn("ignoring a node with unreadable gossip metadata", zap.String("identity", n.Name), zap.Error(err))
	}
	return member{identity: id, entry: e, gossipAddr: addrOf(n)}
}

// logWriter converts memberlist's log lines, such as "[WARN] memberlist: …", to zap entries.
// Any program that reaches the gossip port can cause warnings, so warnings are summarized.
type logWriter struct {
	log      *zap.Logger
	failures *failurelog.Log
}

func newLogWriter(to *zap.Logger) logWriter {
	return logWriter{log: to, failures: failurelog.New(to, "a gossip exchange failed", "gossip exchanges have stopped failing")}
}

func (w logWriter) Write(line []byte) (int, error) {
	level, text, _ := strings.Cut(strings.TrimSpace(string(line)), " ")
	text = strings.TrimPrefix(text, "memberlist: ")

	switch level {
	case "[DEBUG]": // memberlist logs each periodic exchange of member lists
		w.failures.Record(nil)
		w.log.Debug("memberlist", zap.String("detail", text))
	case "[INFO]":
		w.log.Info("memberlist", zap.String("detail", text))
	default:
		w.failures.Record(errors.New(text))
	}
	return len(line), nil
}
