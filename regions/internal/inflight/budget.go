// Package inflight bounds the memory that the unfinished requests of an HTTP server hold.
//
// A [Budget] charges each request's estimated memory to the request's connection, from the first byte of the header
// until the last byte of the reply. Two limits apply:
//
//   - Each client network has a share. While a network exceeds its share, the server reads no new request from that
//     network. A burst of ordinary requests finishes, and so ends the pause. If the pause lasts, the Budget evicts
//     (closes) connections of that network.
//   - If all networks together exceed the node's limit, the Budget evicts connections at once. From half of that limit,
//     the server reads new requests only slowly from a connection that already holds much memory.
//
// The Budget first evicts the connection that has held memory longest, so quick requests succeed during an attack.
// The Budget closes whole connections, because net/http cannot abort a request that has not reached the handler.
package inflight

import (
	"container/list"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"golang.org/x/time/rate"

	"likewise/regions/internal/guard"
	"likewise/regions/limits"
)

const (
	// These limits count live memory. Garbage adds to the resident memory.
	nodeBytes    = 64 << 20
	proxiesBytes = 48 << 20 // the share of all trusted proxies together
	networkBytes = 12 << 20 // the share of any other network
	guestsBytes  = 24 << 20 // the calls of all guests that the node works on, see LimitGuests

	// heavyBytes is the memory from which a half-full node slows a connection down.
	heavyBytes = 128 << 10
	// maxClosingBytes limits the memory of evicted connections that net/http has not yet closed.
	maxClosingBytes = 8 << 20
	// backoff is how long a reader waits because of heavyBytes or maxClosingBytes.
	backoff = 100 * time.Millisecond

	// An HTTP/2 request may be followed by freeFrames frames. The server reads further frames, such as a flood of PINGs,
	// at most at extraFrameRate a second from all clients together.
	freeFrames     = 16
	extraFrameRate = 10_000

	// maxPause is how long a network may exceed its share before the Budget evicts connections.
	maxPause = 500 * time.Millisecond
	// maxConns limits the connections of a network that is known not to be a proxy. The limit admits a large school.
	maxConns = 1000
	// maxLingering limits a network's lingering HTTP/2 connections. After a GOAWAY frame, net/http can keep a connection in
	// memory for a second, even if the socket is closed. At the limit, the server closes the network's new HTTP/2 connections.
	maxLingering = 100

	// pressureTime is how long UnderPressure remembers a pause or a dropped connection.
	pressureTime = 10 * time.Second
)

// Budget accounts for the connections of a node's public servers. It is safe for concurrent use.
type Budget struct {
	proxies     limits.Proxies
	dropped     prometheus.Counter
	extraFrames *rate.Limiter
	pressureAt  atomic.Pointer[time.Time] // the last pause or dropped connection

	mu       sync.Mutex
	held     int                       // guarded by mu; bytes
	closing  int                       // guarded by mu; bytes of evicted connections, not included in held
	holders  list.List                 // guarded by mu; each *conn that holds memory, the oldest first
	networks map[netip.Prefix]*network // guarded by mu; the trusted proxies have the zero prefix
}

// network is the account of one client network. Budget.mu guards its fields.
type network struct {
	prefix      netip.Prefix
	share, held int         // bytes
	conns       int         // connections that net/http has not released
	lingering   int         // see maxLingering
	pause       *time.Timer // not nil while held exceeds share
	resumed     *sync.Cond  // signals the end of a pause
}

// New returns a Budget. If proxies is nil, any address may be a proxy, so only a paused network has a limit on connections.
func New(proxies limits.Proxies, registerer prometheus.Registerer) *Budget {
	return &Budget{
		proxies:     proxies,
		extraFrames: rate.NewLimiter(extraFrameRate, extraFrameRate),
		networks:    make(map[netip.Prefix]*network),
		dropped: promauto.With(registerer).NewCounter(prometheus.CounterOpts{
			Name: "likewise_regions_dropped_connections_total",
			Help: "Connections closed because of too many connections or unfinished requests. A rise means an attack or overload.",
		}),
	}
}

// UnderPressure reports whether the Budget has recently paused a network or dropped a connection.
func (b *Budget) UnderPressure() bool {
	at := b.pressureAt.Load()
	return at != nil && time.Since(*at) < pressureTime
}

func (b *Budget) recordDrop() {
	b.dropped.Inc()
	b.pressureAt.Store(new(time.Now()))
}

// admit adds a new connection to its network. It returns false if the network has too many connections.
func (b *Budget) admit(c *conn) bool {
	remote, _ := netip.ParseAddrPort(c.RemoteAddr().String()) // a TCP address is valid
	addr := remote.Addr().Unmap().WithZone("")
	c.trusted = slices.ContainsFunc(b.proxies, func(proxy netip.Prefix) bool { return proxy.Contains(addr) })

	account := &network{share: proxiesBytes, resumed: sync.NewCond(&b.mu)}
	if !c.trusted {
		account.prefix = limits.Network(addr)
		account.share = networkBytes
	}

	b.mu.Lock()
	defer b.mu.Unlock()

	if b.networks[account.prefix] == nil {
		b.networks[account.prefix] = account
	}
	c.network = b.networks[account.prefix]

	// The server does not read a paused network's new connections, so those that the client has closed would pile up.
	limited := b.proxies != nil || c.network.pause != nil
	if limited && !c.trusted && c.network.conns >= maxConns {
		b.recordDrop()
		return false
	}
	c.network.conns++
	return true
}

// chargeLocked adds bytes, which may be negative, to the memory that c holds. It then enforces the limits.
func (b *Budget) chargeLocked(c *conn, bytes int) {
	if c.closed || bytes == 0 || !guard.RequestMemory {
		return
	}

	if c.held == 0 {
		c.holder = b.holders.PushBack(c)
	}
	c.held += bytes
	c.network.held += bytes
	b.held += bytes
	if c.held == 0 {
		b.holders.Remove(c.holder)
	}

	switch n := c.network; {
	case n.held > n.share && n.pause == nil:
		n.pause = time.AfterFunc(maxPause, func() { b.shrink(n) })
		b.pressureAt.Store(new(time.Now()))
	case n.held <= n.share && n.pause != nil:
		n.pause.Stop()
		n.pause = nil
		n.resumed.Broadcast()
	}

	for bytes > 0 && b.held > nodeBytes {
		b.evictLocked(b.victimLocked())
	}
}

// victimLocked returns the connection that has held memory longest. A proxy's connection carries the calls of many
// users, so victimLocked skips the trusted proxies while they are within their share.
func (b *Budget) victimLocked() *conn {
	for next := b.holders.Front(); ; next = next.Next() { // finds a victim, because proxiesBytes is less than nodeBytes
		c, _ := next.Value.(*conn)
		if !c.trusted || c.network.held > c.network.share {
			return c
		}
	}
}

// shrink evicts the oldest connections of a network until half of the network's share is free.
func (b *Budget) shrink(n *network) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if n.pause == nil {
		return // the pause ended while the timer fired
	}

	for next := b.holders.Front(); n.held > n.share/2; {
		c, _ := next.Value.(*conn)
		next = next.Next()
		if c.network == n {
			b.evictLocked(c)
		}
	}
}

func (b *Budget) evictLocked(c *conn) {
	b.recordDrop()
	c.evicted = c.held
	b.closing += c.evicted
	b.removeLocked(c)

	c.network.resumed.Broadcast()
	go c.socket.Close() // Close waits for the socket's reader, which must not delay the other connections
}

// removeLocked releases everything that c holds. Later charges to c have no effect.
func (b *Budget) removeLocked(c *conn) {
	if c.closed {
		return
	}
	b.chargeLocked(c, -c.held)
	c.closed = true
}

// releaseLocked removes c from its network, after net/http has released c.
func (b *Budget) releaseLocked(c *conn) {
	b.removeLocked(c)

	c.canLinger = false
	if c.lingers {
		c.network.lingering--
	}

	c.network.conns--
	if c.network.conns == 0 {
		delete(b.networks, c.network.prefix)
	}
}
