package workload

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"

	"likewise/proto/likewise/v1/likewisev1connect"
)

// TokenFunc returns a bearer token for a user.
type TokenFunc func(user string) (string, error)

// doors are the front doors of one region, used in turn. An attempt goes to one
// node; the next attempt of the same operation goes to the next, so a node that is
// down costs an attempt and not an operation.
type doors struct {
	region string
	all    []door
	admins []likewisev1connect.AdminServiceClient
	turn   atomic.Uint64
	tokens *tokens
}

// door is the front door of one node.
type door struct {
	name   string
	client likewisev1connect.ReactionServiceClient
}

// Dial returns a client for the server at addr, a host:port. Replies are not
// compressed: on loopback it costs more than it saves.
func Dial(client connect.HTTPClient, addr string) likewisev1connect.ReactionServiceClient {
	return likewisev1connect.NewReactionServiceClient(client, "http://"+addr,
		connect.WithAcceptCompression("gzip", nil, nil))
}

const (
	// dialTimeout is much longer than a node needs to accept a connection. An
	// attempt that ends in it has sent nothing.
	dialTimeout = 2 * time.Second
	// keepAlive is the default of net/http.
	keepAlive = 30 * time.Second
)

// newTransport keeps one idle HTTP/1.1 connection for each client: that is
// cheaper per call than HTTP/2, and a broken connection concerns one call.
func newTransport(clients int) *http.Transport {
	dialer := &net.Dialer{Timeout: dialTimeout, KeepAlive: keepAlive}
	return &http.Transport{
		DialContext:         dialer.DialContext,
		MaxIdleConns:        0, // bounded per host
		MaxIdleConnsPerHost: 4 * clients,
		DisableCompression:  true,
	}
}

func newDoors(region Region, client connect.HTTPClient, tokens *tokens) *doors {
	d := &doors{region: region.Name, tokens: tokens}
	for i, addr := range region.Addrs {
		d.all = append(d.all, door{name: region.nameOf(i), client: Dial(client, addr)})
	}
	for _, addr := range region.OpsAddrs {
		d.admins = append(d.admins, likewisev1connect.NewAdminServiceClient(client, "http://"+addr))
	}
	return d
}

// nameOf names a front door.
func (r Region) nameOf(i int) string {
	if i < len(r.Doors) {
		return r.Doors[i]
	}
	return fmt.Sprintf("%s-%d", r.Name, i+1)
}

// next returns the number of the front door whose turn it is.
func (d *doors) next() uint64 { return d.turn.Add(1) }

// at returns a front door by its number; those that do not exist begin again.
func (d *doors) at(i uint64) door { return d.all[i%uint64(len(d.all))] }

// tokens mints one token for each user and keeps it.
type tokens struct {
	mint TokenFunc

	mu     sync.Mutex
	byUser map[string]string // guarded by mu
}

func newTokens(mint TokenFunc) *tokens {
	return &tokens{mint: mint, byUser: make(map[string]string)}
}

func (t *tokens) of(user string) (string, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if token, ok := t.byUser[user]; ok {
		return token, nil
	}
	token, err := t.mint(user)
	if err != nil {
		return "", fmt.Errorf("minting a token for %q: %w", user, err)
	}
	t.byUser[user] = token
	return token, nil
}

func (t *tokens) attach(ctx context.Context, user string) (context.Context, error) {
	token, err := t.of(user)
	if err != nil {
		return nil, err
	}
	return WithToken(ctx, token), nil
}

// WithToken returns a context for one call, which carries token as bearer token
// unless it is empty.
func WithToken(ctx context.Context, token string) context.Context {
	if token == "" {
		return ctx
	}
	ctx, info := connect.NewClientContext(ctx)
	info.RequestHeader().Set("Authorization", "Bearer "+token)
	return ctx
}
