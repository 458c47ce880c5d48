package nodetest

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions"
	"likewise/regions/auth"
	"likewise/regions/internal/testkit"
	"likewise/routing"
	"likewise/storage"
)

var testSecret = []byte("a secret of at least 32 bytes, for tests")

// Nearly every test changes a setting or a dependency of its node.
type (
	Config = regions.Config
	Deps   = regions.Deps
)

// node is a running Server, with its fakes, metrics and logs.
type node struct {
	*regions.Server
	cfg      Config
	store    *testkit.Store
	routes   *testkit.Routes
	registry *prometheus.Registry
	logs     *observer.ObservedLogs
	ended    <-chan struct{} // closed when Run has returned
	stop     func() error    // drains the node and returns the error of Run; a test may call it twice
	name     string
}

type nodeOption func(*Config, *Deps)

// withDatabase lets nodes share a database. A node polls its database from the start, so a test cannot replace it later.
func withDatabase(db *testkit.Database) nodeOption {
	return func(_ *Config, deps *Deps) {
		deps.Store.(*testkit.Store).DB = db //nolint:forcetypeassert // as startNode makes it
	}
}

// startNode runs a Server until the test ends. The routing map contains only this node. The node
// uses the in-memory network inside inFakeTime, and real sockets elsewhere.
func startNode(t *testing.T, name string, options ...nodeOption) *node {
	t.Helper()
	core, logs := observer.New(zap.DebugLevel)
	n := &node{
		name:     name,
		store:    testkit.NewStore(),
		routes:   &testkit.Routes{},
		registry: prometheus.NewPedanticRegistry(),
		logs:     logs,
	}
	n.routes.Put(t, 1, routing.Node{Name: name, Region: "here", State: routing.Ready})
	cfg := Config{Node: name, Region: "here", Listen: "127.0.0.1:0", Auth: auth.Config{Secret: testSecret}, DrainTimeout: time.Second}
	cfg.Counts.ReplyTimeout = time.Minute // a write's reply has counts even on an overloaded machine
	deps := Deps{Store: n.store, UserData: n.store, Eraser: n.store, Routes: n.routes, Clock: n.store.Clock, Log: zap.New(core), Registerer: n.registry, Gatherer: n.registry}
	deps.ReadChanges = n.listChanges
	for _, option := range options {
		option(&cfg, &deps)
	}
	cfg.OpsListener = listen(t, name)
	if network := networkOf(t); network != nil {
		useNetwork(&cfg, network)
	}
	n.cfg = cfg

	var err error
	n.Server, err = regions.New(cfg, deps)
	require.NoError(t, err)
	n.run(t)
	return n
}

func (n *node) run(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	done := make(chan struct{})
	n.ended = done
	var err error
	go func() {
		defer close(done)
		err = n.Run(ctx)
	}()
	n.stop = func() error {
		cancel()
		<-done
		return err
	}
	t.Cleanup(func() { _ = n.stop() })
}

func (n *node) routingNode() routing.Node {
	return routing.Node{Name: n.name, Region: n.cfg.Region, PeerAddr: n.PeerAddr(), State: routing.Ready}
}

// as returns a Connect client that sends a user's token.
func (n *node) as(t *testing.T, user storage.UserID, options ...connect.ClientOption) likewisev1connect.ReactionServiceClient {
	t.Helper()
	return clientOf(t, n.PublicAddr(), mint(t, user), options...)
}

// mint returns a token for a user.
func mint(t *testing.T, user storage.UserID) string {
	t.Helper()
	return mintClaims(t, auth.Claims{Subject: string(user)})
}

func clientOf(t *testing.T, addr, token string, options ...connect.ClientOption) likewisev1connect.ReactionServiceClient {
	t.Helper()
	transport := newTransport(t)
	return likewisev1connect.NewReactionServiceClient(&http.Client{Transport: transport}, "http://"+addr,
		append(options, connect.WithInterceptors(withHeader("Authorization", "Bearer "+token)))...)
}

func withHeader(name, value string) connect.UnaryInterceptorFunc {
	return func(next connect.UnaryFunc) connect.UnaryFunc {
		return func(ctx context.Context, req connect.AnyRequest) (connect.AnyResponse, error) {
			req.Header().Add(name, value)
			return next(ctx, req)
		}
	}
}

func like(video string) *likewisev1.SetReactionRequest {
	return &likewisev1.SetReactionRequest{VideoId: video, Reaction: likewisev1.Reaction_LIKE}
}

func withKey(req *likewisev1.SetReactionRequest, key string) *likewisev1.SetReactionRequest {
	req.IdempotencyKey = key
	return req
}

// requireCode asserts the Connect code of err, and returns err for further assertions.
func requireCode(t *testing.T, want connect.Code, err error) *connect.Error {
	t.Helper()
	var got *connect.Error
	require.ErrorAs(t, err, &got)
	require.Equal(t, want, got.Code(), "%v", err)
	return got
}

// requireOnlyCode asserts the Connect code of err.
func requireOnlyCode(t *testing.T, want connect.Code, err error) {
	t.Helper()
	_ = requireCode(t, want, err)
}

// detailOf returns the error's first detail of type T. It fails the test if there is no such detail.
func detailOf[T any](t *testing.T, err *connect.Error) T {
	t.Helper()
	for _, detail := range err.Details() {
		message, detailErr := detail.Value()
		require.NoError(t, detailErr)
		if found, ok := message.(T); ok {
			return found
		}
	}
	require.Fail(t, fmt.Sprintf("no detail %T", *new(T)), "%v", err)
	return *new(T)
}

func (n *node) metrics(t *testing.T) string { return page(t, n.url("/metrics")) }

// requireNoAlarm requires that n logged no warning, and counted no call that raises the alert LikewiseCallsFail.
func requireNoAlarm(t *testing.T, n *node) {
	t.Helper()
	require.Empty(t, n.logs.FilterLevelExact(zap.WarnLevel).All())
	require.Empty(t, n.logs.FilterLevelExact(zap.ErrorLevel).All())
	require.NotRegexp(t, alertCodes, n.metrics(t))
}

// alertCodes matches the metrics of calls that raise the alert LikewiseCallsFail.
const alertCodes = `code="(unavailable|internal|unknown|deadline_exceeded)"`

// authenticator returns an Authenticator with the node's settings. It issues tokens without the node's rate limit.
func (n *node) authenticator(t *testing.T) *auth.Authenticator {
	t.Helper()
	authenticator, err := auth.New(n.cfg.Auth, zap.NewNop(), nil)
	require.NoError(t, err)
	return authenticator
}
