//go:build faults

package faults

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/auth"
	"likewise/regions/verify"
	"likewise/storage"
	"likewise/storage/storagetest"
)

// nodeSecrets is a JWT secret and a gossip key.
type nodeSecrets struct{ jwt, gossip string }

func secretsEnv(first, second nodeSecrets) []string {
	return []string{
		"LIKEWISE_JWT_SECRET=" + first.jwt, "LIKEWISE_JWT_SECOND_SECRET=" + second.jwt,
		"LIKEWISE_GOSSIP_KEY=" + first.gossip, "LIKEWISE_GOSSIP_SECOND_KEY=" + second.gossip,
	}
}

// R44, R57: users and visitors write during the three rolling restarts that replace the JWT secret and the gossip key.
// No token may be refused, the nodes must stay one cluster, and each client must count once.
func TestSecretRotationUnderLoadKeepsUsersAndVisitors(t *testing.T) {
	parallelIfShort(t)
	old := nodeSecrets{"the old secret, of at least 32 bytes", "MDEyMzQ1Njc4OWFiY2RlZg=="}
	next := nodeSecrets{testcluster.Secret, "ZmVkY2JhOTg3NjU0MzIxMA=="}
	c := testcluster.Start(t, cluster.Config{
		Regions: []string{"eu"}, NodesPerRegion: 2, Args: []string{"--visitors", "--trusted-proxies=none"},
		EnvOf: func(string) []string { return secretsEnv(old, nodeSecrets{}) },
	})
	load := &rotationLoad{cluster: c}
	load.siteSecret.Store(&old.jwt)
	stop := load.start(t)
	restartAll := func(first, second nodeSecrets) {
		for _, n := range c.Nodes() {
			require.NoError(t, n.RestartWithEnv(t.Context(), secretsEnv(first, second)...))
			c.AwaitHealthy(t)
			load.awaitRounds(t)
		}
	}

	load.awaitRounds(t)
	restartAll(old, next)
	load.siteSecret.Store(&next.jwt)
	restartAll(next, old)
	restartAll(next, nodeSecrets{})
	stop()
	c.RequireCounts(t, "cat", rotationClients, 0)

	oldToken, err := auth.IssueToken([]byte(old.jwt), auth.Claims{Subject: "alice"}, time.Hour)
	require.NoError(t, err)
	require.Equal(t, connect.CodeUnauthenticated, connect.CodeOf(load.react(t.Context(), c.Nodes()[0], oldToken)))
}

// rotationClients is the number of clients. Those with an even number are visitors, and the others are the site's users.
const rotationClients = 8

// rotationLoad runs clients in rounds. In a round, a client gets a token from one node, and reacts at the other node.
type rotationLoad struct {
	cluster    *testcluster.Cluster
	siteSecret atomic.Pointer[string] // the site's back end signs its users' tokens with this secret
	rounds     [rotationClients]atomic.Int64
}

// start runs the clients. The function stop lets each client finish its round, which ends with a like.
func (l *rotationLoad) start(t *testing.T) (stop func()) {
	t.Helper()
	return storagetest.RunJob(t, func(running context.Context) {
		var clients sync.WaitGroup
		for client := range rotationClients {
			clients.Go(func() { assert.NoError(t, l.runClient(t.Context(), running, client), "client %d", client) })
		}
		clients.Wait()
	})
}

// runClient runs rounds until the context running ends. It sends its calls under ctx.
func (l *rotationLoad) runClient(ctx, running context.Context, client int) error {
	var token string
	getToken := func(n *cluster.Node) (err error) {
		if client%2 == 0 {
			return l.renewVisitorToken(ctx, n, &token)
		}
		token, err = auth.IssueToken([]byte(*l.siteSecret.Load()), auth.Claims{Subject: fmt.Sprint("user-", client)}, time.Hour)
		return err
	}
	for round := 0; storage.Sleep(running, 20*time.Millisecond); round++ {
		if err := l.withFailover(round, getToken); err != nil {
			return err
		}
		if err := l.withFailover(round+1, func(n *cluster.Node) error { return l.react(ctx, n, token) }); err != nil {
			return err
		}
		l.rounds[client].Add(1)
	}
	return nil
}

// withFailover calls one node. If that node is restarting, withFailover calls the other node, as a load balancer does.
func (l *rotationLoad) withFailover(turn int, call func(*cluster.Node) error) error {
	nodes := l.cluster.Nodes()
	err := call(nodes[turn%2])
	if connect.CodeOf(err) == connect.CodeUnavailable {
		return call(nodes[(turn+1)%2])
	}
	return err
}

// react dislikes the video, and then likes it.
func (l *rotationLoad) react(ctx context.Context, n *cluster.Node, token string) error {
	for _, reaction := range []likewisev1.Reaction{likewisev1.Reaction_DISLIKE, likewisev1.Reaction_LIKE} {
		request := &likewisev1.SetReactionRequest{VideoId: "cat", Reaction: reaction}
		if _, err := l.cluster.Client(n).SetReaction(verify.WithToken(ctx, token), request); err != nil {
			return err
		}
	}
	return nil
}

// renewVisitorToken replaces a visitor's token. For an empty token, the node creates a visitor.
func (l *rotationLoad) renewVisitorToken(ctx context.Context, n *cluster.Node, token *string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+n.Addr()+"/v1/visitors", http.NoBody)
	if err != nil {
		return err
	}
	if *token != "" {
		req.Header.Set("Authorization", "Bearer "+*token)
	}
	resp, err := l.cluster.HTTP.Do(req)
	if err != nil {
		return connect.NewError(connect.CodeUnavailable, err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s answered a visitor with %s", n.Name(), resp.Status)
	}
	var reply struct{ Token string }
	err = json.NewDecoder(resp.Body).Decode(&reply)
	*token = reply.Token
	return err
}

// awaitRounds waits until each client has run two whole new rounds, and so has reacted at both nodes.
func (l *rotationLoad) awaitRounds(t *testing.T) {
	t.Helper()
	for client := range l.rounds {
		want := l.rounds[client].Load() + 3 // one round may be in flight
		wait.Until(t, "a client has finished its rounds", func() bool { return t.Failed() || l.rounds[client].Load() >= want })
	}
	require.False(t, t.Failed(), "a client has failed")
}
