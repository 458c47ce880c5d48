//go:build environments

package environments

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"

	"likewise/e2e/harness/apiclient"
	"likewise/e2e/harness/wait"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
)

// errRetried fails a call that net/http or grpc-go retried automatically. Such a retry could hide a failed attempt from
// the test, and neither library can turn off all retries.
var errRetried = errors.New("the client library retried the call")

// caller sends one API call. The call number n selects the operation from a repeating cycle: like, read the reaction,
// dislike, read the counts, undo.
type caller func(ctx context.Context, token, video string, n int) error

const callKinds = 5

var allProtocols = []string{"HTTP/1.1", "HTTP/2", "gRPC"}

func (p *reverseProxy) caller(t *testing.T, protocol string) caller {
	t.Helper()
	switch protocol {
	case "HTTP/1.1":
		return p.rest(t, 1).call
	case "HTTP/2":
		return p.rest(t, 2).call
	default:
		return p.grpc(t)
	}
}

type restClient struct {
	client *http.Client
	url    string
	major  int // the HTTP version
}

func (p *reverseProxy) rest(t *testing.T, major int) restClient {
	t.Helper()
	transport := &http.Transport{TLSClientConfig: p.tls.Clone(), Protocols: new(http.Protocols), DisableCompression: true}
	transport.Protocols.SetHTTP1(major == 1)
	transport.Protocols.SetHTTP2(major == 2)
	t.Cleanup(transport.CloseIdleConnections)
	scheme := "https://"
	if p.tls == nil {
		scheme = "http://"
		transport.Protocols.SetUnencryptedHTTP2(major == 2)
	}
	return restClient{&http.Client{Transport: transport, Timeout: wait.Timeout}, scheme + p.addr, major}
}

type request struct{ method, path, body, token, key string }

// do returns the body of the response. Every status but 200 is an error.
func (c restClient) do(ctx context.Context, r request) ([]byte, error) {
	var attempts atomic.Int32
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { attempts.Add(1) }})
	req, err := http.NewRequestWithContext(ctx, r.method, c.url+r.path, strings.NewReader(r.body))
	if err != nil {
		return nil, err
	}
	if r.body != "" {
		req.Header.Set("Content-Type", "application/json")
	}
	if r.token != "" {
		req.Header.Set("Authorization", "Bearer "+r.token)
	}
	if r.key != "" {
		req.Header.Set("Idempotency-Key", r.key)
	}
	resp, err := c.client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK || resp.ProtoMajor != c.major {
		return nil, fmt.Errorf("%s %.80s: %s %s: %s", req.Method, r.path, resp.Proto, resp.Status, body)
	}
	if attempts.Load() > 1 {
		return nil, errRetried
	}
	return body, err
}

const likeBody = `{"reaction": "LIKE"}`

func (c restClient) call(ctx context.Context, token, video string, n int) error {
	path := "/v1/videos/" + video + "/reaction"
	r := [callKinds]request{
		{method: http.MethodPut, path: path, body: likeBody},
		{path: path},
		{method: http.MethodPost, path: likewisev1connect.ReactionServiceSetReactionProcedure, body: `{"videoId": "` + video + `", "reaction": "DISLIKE"}`},
		{path: path + "-counts"},
		{method: http.MethodDelete, path: path},
	}[n%callKinds]
	r.token = token
	_, err := c.do(ctx, r)
	return err
}

// attemptCounter counts the attempts of one gRPC call: grpc-go asks for credentials once per attempt.
type attemptCounter struct{ atomic.Int32 }

func (*attemptCounter) RequireTransportSecurity() bool { return false }

func (a *attemptCounter) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	a.Add(1)
	return map[string]string{}, nil
}

// failIfRetried is a gRPC interceptor that turns a successful retry into errRetried.
func failIfRetried(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, _ ...grpc.CallOption) error {
	ctx, cancel := context.WithTimeout(ctx, wait.Timeout)
	defer cancel()

	var attempts attemptCounter
	err := invoke(ctx, method, req, reply, conn, grpc.PerRPCCredentials(&attempts))
	if err == nil && attempts.Load() != 1 {
		return errRetried
	}
	return err
}

func (p *reverseProxy) grpc(t *testing.T) caller {
	t.Helper()
	security := insecure.NewCredentials()
	if p.tls != nil {
		security = credentials.NewTLS(p.tls)
	}
	client := apiclient.GRPC(t, grpc.WithTransportCredentials(security), grpc.WithDisableRetry(), grpc.WithUnaryInterceptor(failIfRetried))

	return func(ctx context.Context, token, video string, n int) error {
		message := [callKinds]proto.Message{
			&likewisev1.SetReactionRequest{VideoId: video, Reaction: likewisev1.Reaction_LIKE},
			&likewisev1.GetReactionRequest{VideoId: video},
			&likewisev1.SetReactionRequest{VideoId: video, Reaction: likewisev1.Reaction_DISLIKE},
			&likewisev1.GetCountsRequest{VideoId: video},
			&likewisev1.DeleteReactionRequest{VideoId: video},
		}[n%callKinds]
		_, err := client.Send(ctx, apiclient.At(p.addr), apiclient.NewRequest(token, message))
		return err
	}
}
