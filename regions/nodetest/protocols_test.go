package nodetest

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	grpcstatus "google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"

	"likewise/e2e/harness/apiclient"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/auth"
	"likewise/regions/internal/testkit"
	"likewise/storage"
)

func TestGRPCClientGetsErrorsAsStatus(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1")
		conn, ctx := dialGRPC(t, n.PublicAddr()), metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer "+mint(t, "alice"))
		unknownField := like("cat")
		unknownField.ProtoReflect().SetUnknown(protowire.AppendVarint(protowire.AppendTag(nil, 9, protowire.VarintType), 1))
		for _, tt := range []struct {
			procedure string
			request   *likewisev1.SetReactionRequest
			code      codes.Code
			message   string
		}{
			{setProcedure, like(strings.Repeat("a", 10<<20)), codes.InvalidArgument, "the request is larger than 16384 bytes"},
			{setProcedure, unknownField, codes.InvalidArgument, "field number 9"},
			{"/likewise.v1.ReactionService/ToggleReaction", like("cat"), codes.Unimplemented, "this path does not exist"},
		} {
			got := grpcstatus.Convert(conn.Invoke(ctx, tt.procedure, tt.request, &likewisev1.SetReactionResponse{}))
			require.Equal(t, tt.code, got.Code(), got.Message())
			require.Contains(t, got.Message(), tt.message)
		}
		require.Zero(t, n.store.Sets.Load())
	})
}

func TestHealthReflectionAndMetrics(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1")
		require.Equal(t, http.StatusOK, statusCode(t, n.url("/healthz")))
		health := healthv1.NewHealthClient(dialGRPC(t, n.PublicAddr()))
		for _, service := range []string{"", likewisev1connect.ReactionServiceName} {
			got, err := health.Check(t.Context(), &healthv1.HealthCheckRequest{Service: service})
			require.NoError(t, err)
			require.Equal(t, healthv1.HealthCheckResponse_SERVING, got.GetStatus())
		}

		stream := reflect(t, n.opsAddr())
		names, err := stream.ListServices()
		require.NoError(t, err)
		require.EqualValues(t, likewisev1connect.ReactionServiceName, names[0])
		require.Contains(t, fmt.Sprint(names), likewisev1connect.AdminServiceName)
		require.Contains(t, fmt.Sprint(names), likewisev1connect.ChangeServiceName)
		_, err = stream.Close()
		require.NoError(t, err)

		_, err = n.as(t, "alice").SetReaction(t.Context(), like("cat"))
		require.NoError(t, err)
		metrics := n.metrics(t)
		require.Contains(t, metrics, `likewise_regions_calls_total{code="ok",procedure="`+setProcedure+`"} 1`)
		require.Contains(t, metrics, "likewise_regions_map_epoch 1")
		require.NotContains(t, metrics, "alice")
	})
}

func TestTLSServesHTTP1AndHTTP2(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		ca, roots := testkit.NewCA(t), x509.NewCertPool()
		require.True(t, roots.AppendCertsFromPEM(ca.PEM))
		n := startNode(t, "n1", func(cfg *Config, _ *Deps) { cfg.HTTP.ReadTLS = ca.TLS(t, "api.example") })
		for _, major := range []int{1, 2} {
			transport := newTransport(t)
			transport.TLSClientConfig, transport.ForceAttemptHTTP2 = &tls.Config{RootCAs: roots, ServerName: "api.example"}, major == 2
			req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+n.PublicAddr()+"/v1/videos/cat/reaction-counts", nil)
			require.NoError(t, err)
			resp, err := transport.RoundTrip(req)
			require.NoError(t, err)
			require.NoError(t, resp.Body.Close())
			require.Equal(t, http.StatusOK, resp.StatusCode)
			require.Equal(t, major, resp.ProtoMajor)
		}
	})
}

// A client that closes only its sending side (a half-close) can still read, so it must get the outcome of its write.
// That holds even though net/http cancels the request's context. The test uses a real socket for the half-close.
func TestHalfClosedClientGetsOutcomeOfWrite(t *testing.T) {
	t.Parallel()
	for detail, storeErr := range map[string]error{"OutcomeUnknown": storage.ErrOutcomeUnknown, "NothingChanged": context.Canceled} {
		t.Run(detail, func(t *testing.T) {
			t.Parallel()
			n, started := startNode(t, "n1"), make(chan struct{})
			n.store.BeforeSet = func(ctx context.Context, _ storage.Set) error {
				close(started)
				<-ctx.Done()
				return storeErr
			}
			conn, ok := dial(t, n.PublicAddr()).(*net.TCPConn)
			require.True(t, ok)
			const body = `{"videoId":"cat","reaction":"LIKE"}`
			_, err := fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s",
				setProcedure, mint(t, "alice"), len(body), body)
			require.NoError(t, err)
			<-started
			require.NoError(t, conn.CloseWrite())
			response, err := io.ReadAll(conn)
			require.NoError(t, err)
			require.Contains(t, string(response), `"code":"canceled"`)
			require.Contains(t, string(response), detail)
		})
	}
}

// R2: a token with hundreds of groups fits the limit on headers.
func TestSizeLimitsApplyInEveryProtocol(t *testing.T) {
	t.Parallel()
	addr := apiclient.At(startNode(t, "n1").PublicAddr())
	for _, client := range apiclient.All(t) {
		send := func(scopeBytes, keyBytes int) error {
			token := mintClaims(t, auth.Claims{Subject: "ann", Scopes: []string{strings.Repeat("s", scopeBytes)}})
			_, err := client.Send(t.Context(), addr, apiclient.NewRequest(token, withKey(like("cat"), strings.Repeat("k", keyBytes))))
			return err
		}

		require.NoError(t, send(23_800, 0), client.Name)
		require.ErrorContains(t, send(25_000, 0), "invalid_argument: the URL and headers exceed 32768 bytes", client.Name)
		require.ErrorContains(t, send(1, 1<<20), "invalid_argument: the request is larger than 16384 bytes", client.Name)
	}
}
