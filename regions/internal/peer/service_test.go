package peer

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	peerv1 "likewise/proto/likewise/peer/v1"
	"likewise/proto/likewise/peer/v1/peerv1connect"
	"likewise/regions/internal/rpc"
	"likewise/regions/internal/testkit"
	"likewise/regions/tlsreload"
	"likewise/storage"
)

func (c *cluster) homeStub() peerv1connect.PeerServiceClient {
	return c.front.client.sender.stub(c.home.Node)
}

// setMany sends the items to the home node in one SetMany call. It returns the answers, keyed by the item's
// index.
func (c *cluster) setMany(items ...*peerv1.SetItem) (map[int32]*peerv1.SetAnswer, error) {
	stream, err := c.homeStub().SetMany(c.t.Context(), &peerv1.SetManyRequest{TopologyEpoch: 1, Sets: items})
	require.NoError(c.t, err)
	defer func() { _ = stream.Close() }()
	answers := make(map[int32]*peerv1.SetAnswer)
	for stream.Receive() {
		for _, answer := range stream.Msg().GetAnswers() {
			answers[answer.GetIndex()] = answer
		}
	}
	return answers, stream.Err()
}

func likeItem(user storage.UserID) *peerv1.SetItem { return setToProto(like(user, ""), time.Second) }

// R57: a request between nodes names a user, and the receiving node acts for that user without authenticating
// the user. So only clients with a node's TLS certificate may connect.
func TestServiceAcceptsOnlyNodes(t *testing.T) {
	t.Parallel()
	// The function present makes the TLS client send a certificate from ca, even if the server does not list ca as
	// acceptable.
	present := func(t *testing.T, config *tls.Config, ca testkit.CA, name string) {
		t.Helper()
		pair, err := tls.X509KeyPair(ca.Issue(t, name))
		require.NoError(t, err)
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	for name, change := range map[string]func(*cluster, *tls.Config){
		"node":                           func(c *cluster, config *tls.Config) { present(c.t, config, c.ca, CertificateName) },
		"no certificate":                 func(_ *cluster, config *tls.Config) { config.Certificates = nil },
		"node of another CA":             func(c *cluster, config *tls.Config) { present(c.t, config, testkit.NewCA(c.t), CertificateName) },
		"another service of the same CA": func(c *cluster, config *tls.Config) { present(c.t, config, c.ca, "billing.example.internal") },
		"TLS 1.2": func(_ *cluster, config *tls.Config) {
			config.MinVersion, config.MaxVersion = tls.VersionTLS12, tls.VersionTLS12
		},
		"client expects another name": func(_ *cluster, config *tls.Config) { config.ServerName = "other.internal" },
		"plaintext HTTP/1.1":          nil,
		"plaintext HTTP/2":            nil,
	} {
		runInCluster(t, name, oneRegion, func(t *testing.T, c *cluster) {
			config, err := c.config("client").ReadTLS()
			require.NoError(t, err)
			transport, scheme := &http.Transport{DialContext: c.network.Dialer("client"), TLSClientConfig: config, Protocols: onlyHTTP2()}, "http://"
			defer transport.CloseIdleConnections()
			transport.Protocols.SetHTTP1(name == "plaintext HTTP/1.1")
			transport.Protocols.SetUnencryptedHTTP2(name == "plaintext HTTP/2")
			if change != nil {
				change(c, config)
				scheme = "https://"
			}
			_, err = peerv1connect.NewPeerServiceClient(&http.Client{Transport: transport}, scheme+c.home.PeerAddr).Probe(t.Context(), &peerv1.ProbeRequest{})
			require.Equal(t, name == "node", err == nil, "%v", err)
			require.Equal(t, name == "node", strings.Contains(c.home.metrics(), "PeerService/Probe"), "the call reaches the handler")
		})
	}
}

func TestClientAcceptsOnlyNodes(t *testing.T) {
	inCluster(t, oneRegion, func(t *testing.T, c *cluster) {
		for name, read := range map[string]func() (*tls.Config, error){
			"node":                           c.ca.TLS(t, CertificateName),
			"node of another CA":             testkit.NewCA(t).TLS(t, CertificateName),
			"another service of the same CA": c.ca.TLS(t, "billing.example.internal"),
		} {
			config, err := read()
			require.NoError(t, err)
			clientEnd, serverEnd := net.Pipe()
			go func() {
				_ = tls.Server(serverEnd, config).Handshake() // the client's result decides
				serverEnd.Close()
			}()
			require.NoError(t, clientEnd.SetDeadline(time.Now().Add(time.Second))) // a pipe has no buffer for the client's alert
			err = tls.Client(clientEnd, c.front.client.transport.TLSClientConfig).Handshake()
			clientEnd.Close()
			require.Equal(t, name == "node", err == nil, "%s: %v", name, err)
		}
	})
}

func TestTLSConfigRefusesWrongUsageAndRemovedCA(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		files := testkit.NewCA(t).TLS(t, CertificateName)
		source, err := tlsreload.New("peer", func() (*tls.Config, error) { return files() }, zap.NewNop(), nil)
		require.NoError(t, err)
		config, old := tlsConfig(source, x509.ExtKeyUsageClientAuth), tls.ConnectionState{PeerCertificates: []*x509.Certificate{source.Certificate().Leaf}}
		require.NoError(t, config.VerifyConnection(old))
		require.ErrorContains(t, tlsConfig(source, x509.ExtKeyUsageCodeSigning).VerifyConnection(old), "key usage")

		files = testkit.NewCA(t).TLS(t, CertificateName)
		<-time.After(time.Second)
		require.ErrorContains(t, config.VerifyConnection(old), "unknown authority")
	})
}

// A forwarding node may send a request's HTTP headers, and then time out before it sends the body. The receiving
// node must not count the missing body as an internal error.
func TestServiceDoesNotCountAbandonedCallAsInternal(t *testing.T) {
	inCluster(t, oneRegion, func(t *testing.T, c *cluster) {
		body, sending := io.Pipe()
		time.AfterFunc(time.Second, func() { sending.CloseWithError(context.Canceled) })
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "https://"+c.home.PeerAddr+peerv1connect.PeerServiceSetManyProcedure, body)
		require.NoError(t, err)
		req.Header = http.Header{"Content-Type": {"application/connect+proto"}, "Connect-Timeout-Ms": {"10"}}
		_, err = c.front.client.transport.RoundTrip(req)
		require.Error(t, err)
		require.Contains(t, c.home.metrics(), "PeerService/SetMany")
		require.NotContains(t, c.home.metrics(), `code="internal"`)
	})
}

func TestServiceValidatesWrites(t *testing.T) {
	inCluster(t, oneRegion, func(t *testing.T, c *cluster) {
		for name, spoil := range map[string]func(*peerv1.SetItem){
			"no reaction": func(item *peerv1.SetItem) { item.Reaction = 0 },
			"no user":     func(item *peerv1.SetItem) { item.UserId = "" },
			"long user":   func(item *peerv1.SetItem) { item.UserId = strings.Repeat("x", storage.MaxSubject+1) },
			"bad video":   func(item *peerv1.SetItem) { item.VideoId = "a\x00" },
			"bad key":     func(item *peerv1.SetItem) { item.IdempotencyKey = "a b" },
			"bad version": func(item *peerv1.SetItem) { item.ExpectedVersion = new(int64(-1)) },
		} {
			invalid := likeItem("bob")
			spoil(invalid)
			answers, err := c.setMany(likeItem("alice"), invalid)
			require.NoError(t, err, name)
			require.NotNil(t, answers[0].GetResult(), name)
			require.Equal(t, connect.CodeInvalidArgument.String(), answers[1].GetError().GetCode(), name)
			require.EqualValues(t, 1, c.home.store.Sets.Swap(0), name)
		}
		for _, size := range []int{0, maxBatchWrites + 1} {
			_, err := c.setMany(slices.Repeat([]*peerv1.SetItem{likeItem("alice")}, size)...)
			require.Equal(t, connect.CodeInvalidArgument, connect.CodeOf(err))
			require.Equal(t, rejected, classify(rpc.FromPeer(errorReply(err))))
		}
		c.requireSets(0, 0, 0)
	})
}

func TestServiceValidatesReads(t *testing.T) {
	inCluster(t, oneRegion, func(t *testing.T, c *cluster) {
		for name, req := range map[string]*peerv1.BatchGetRequest{
			"no videos":       {UserId: "alice"},
			"too many videos": {UserId: "alice", VideoIds: slices.Repeat([]string{"cat"}, rpc.MaxBatch+1)},
			"no user":         {VideoIds: []string{"cat"}},
			"long user":       {UserId: strings.Repeat("x", storage.MaxSubject+1), VideoIds: []string{"cat"}},
			"bad video":       {UserId: "alice", VideoIds: []string{"cat", "a\x00"}},
		} {
			req.TopologyEpoch = 1
			_, err := c.homeStub().BatchGet(t.Context(), req)
			require.Equal(t, connect.CodeInvalidArgument, connect.CodeOf(err), name)
		}
		require.Zero(t, c.home.store.Gets.Load())
	})
}

func TestServiceConfinesPanicToOneWrite(t *testing.T) {
	inCluster(t, oneRegion, func(t *testing.T, c *cluster) {
		c.home.store.BeforeSet = func(_ context.Context, set storage.Set) error {
			if set.User == "bob" {
				panic("corrupt row")
			}
			return nil
		}
		answers, err := c.setMany(likeItem("alice"), likeItem("bob"))
		require.NoError(t, err)
		require.NotNil(t, answers[0].GetResult())
		require.ErrorIs(t, replyFromProto(c.home.Node, answers[1]).err, storage.ErrOutcomeUnknown)
		require.Contains(t, c.home.metrics(), "likewise_regions_panics_total 1")
	})
}

func TestServiceLimitsSizeOfAnswers(t *testing.T) {
	t.Parallel()
	finished := make(chan finishedWrite, maxBatchWrites)
	for i := range maxBatchWrites {
		finished <- finishedWrite{reply: reply{err: &storage.KeyReusedError{Key: strings.Repeat("x", 128)}}, index: i}
	}
	answers := nextAnswers(t.Context(), finished, rpc.NewObserver(zap.NewNop(), nil).ItemErrors("procedure"))
	require.Len(t, answers, maxAnswers)
	require.Less(t, proto.Size(&peerv1.SetManyResponse{Answers: answers}), maxMessageBytes/2)
}
