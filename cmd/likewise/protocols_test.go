//go:build faults

package main

import (
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
)

// apiClient calls nodes over one protocol. It is not safe for concurrent use.
type apiClient struct {
	t         *testing.T
	name      string               // of the protocol; also the video that the client uses
	rpc       connect.ClientOption // nil for REST
	transport *http.Transport
	header    http.Header // sent with every request
}

// overEachProtocol runs a subtest for REST, Connect and gRPC, one after the other.
func overEachProtocol(t *testing.T, test func(*testing.T, *apiClient)) {
	t.Helper()
	for name, rpc := range map[string]connect.ClientOption{
		"rest-http1": nil, "rest-http2": nil,
		"connect-http1": connect.WithProtoJSON(), "connect-http2": connect.WithClientOptions(),
		"grpc-http2": connect.WithGRPC(),
	} {
		t.Run(name, func(t *testing.T) {
			transport := &http.Transport{Protocols: new(http.Protocols)}
			transport.Protocols.SetHTTP1(strings.HasSuffix(name, "http1"))
			transport.Protocols.SetUnencryptedHTTP2(strings.HasSuffix(name, "http2"))
			defer transport.CloseIdleConnections()
			test(t, &apiClient{t: t, name: name, rpc: rpc, transport: transport})
		})
	}
}

// as replaces the client's headers with a bearer token.
func (c *apiClient) as(token string) *apiClient {
	c.header = http.Header{"Authorization": {"Bearer " + token}}
	return c
}

// Do implements connect.HTTPClient.
func (c *apiClient) Do(req *http.Request) (*http.Response, error) {
	maps.Copy(req.Header, c.header)
	return c.transport.RoundTrip(req)
}

// rest calls a path below the client's video. Its error reads like an RPC's.
func (c *apiClient) rest(method, addr, path, body string, reply proto.Message) error {
	req, err := http.NewRequestWithContext(c.t.Context(), method, "http://"+addr+"/v1/videos/"+c.name+path, strings.NewReader(body))
	require.NoError(c.t, err)
	req.Header.Set("Content-Type", "application/json")
	resp, err := c.Do(req)
	require.NoError(c.t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(c.t, err)
	if resp.StatusCode == http.StatusOK {
		return protojson.Unmarshal(text, reply)
	}
	problem := &restError{}
	require.NoError(c.t, json.Unmarshal(text, problem), "%s", text)
	return problem
}

type restError struct {
	Code   string `json:"code"`
	Detail string `json:"detail"`
}

func (e *restError) Error() string { return e.Code + ": " + e.Detail }

func (c *apiClient) reactions(n *running) likewisev1connect.ReactionServiceClient {
	return likewisev1connect.NewReactionServiceClient(c, "http://"+n.addr, c.rpc)
}

func (c *apiClient) like(n *running) error {
	if c.rpc == nil {
		return c.rest(http.MethodPut, n.addr, "/reaction", `{"reaction":"LIKE"}`, &likewisev1.SetReactionResponse{})
	}
	_, err := c.reactions(n).SetReaction(c.t.Context(), &likewisev1.SetReactionRequest{VideoId: c.name, Reaction: likewisev1.Reaction_LIKE})
	return err
}

func (c *apiClient) reaction(n *running) likewisev1.Reaction {
	if c.rpc == nil {
		var reply likewisev1.GetReactionResponse
		require.NoError(c.t, c.rest(http.MethodGet, n.addr, "/reaction", "", &reply))
		return reply.GetReaction()
	}
	reply, err := c.reactions(n).GetReaction(c.t.Context(), &likewisev1.GetReactionRequest{VideoId: c.name})
	require.NoError(c.t, err)
	return reply.GetReaction()
}

// activate makes a call that needs an administrator.
func (c *apiClient) activate(n *running) error {
	addr := n.ops
	if c.rpc == nil {
		return c.rest(http.MethodPut, addr, "/state", `{"state":"ACTIVE"}`, &likewisev1.SetVideoStateResponse{})
	}
	_, err := likewisev1connect.NewAdminServiceClient(c, "http://"+addr, c.rpc).SetVideoState(c.t.Context(),
		&likewisev1.SetVideoStateRequest{VideoId: c.name, State: likewisev1.VideoState_ACTIVE})
	return err
}
