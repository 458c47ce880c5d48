package nodetest

import (
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/auth"
	"likewise/regions/internal/rpc"
	"likewise/storage"
)

// rejectionOf sends the request of c. It returns the status 401 or 403, or 0 for any other response.
func rejectionOf(t *testing.T, n *node, c accessCase, token string) int {
	t.Helper()
	if c.procedure == likewisev1connect.ReactionServiceWatchCountsProcedure {
		stream := n.openStream(t, token, []string{"cat"})
		defer func() { _ = stream.Close() }()
		stream.Receive()
		return map[connect.Code]int{connect.CodeUnauthenticated: 401, connect.CodePermissionDenied: 403}[connect.CodeOf(stream.Err())]
	}
	header := map[string]string{}
	if token != "" {
		header["Authorization"] = "Bearer " + token
	}
	if status, _ := curl(t, n.url(c.procedure), c.body, header); status == 401 || status == 403 {
		return status
	}
	return 0
}

// R2
func TestAccessToEachProcedureRequiresTheRightToken(t *testing.T) {
	t.Parallel()
	tokens := map[string]string{
		"anonymous":     "",
		"invalid token": "invalid",
		"unknown scope": mintClaims(t, auth.Claims{Scopes: []string{"other"}}),
		"user":          mint(t, "alice"),
		"service":       mintClaims(t, auth.Claims{Scopes: []string{auth.ScopeService}}),
		"changes":       mintClaims(t, auth.Claims{Scopes: []string{auth.ScopeChanges}}),
		"admin":         mintClaims(t, auth.Claims{Subject: "ops", Scopes: []string{auth.ScopeAdmin}}),
	}
	rejected := map[auth.Access]map[string]int{
		auth.AccessUserOrService: {"anonymous": 401, "invalid token": 401, "unknown scope": 403, "changes": 403},
		auth.AccessUser:          {"anonymous": 401, "invalid token": 401, "unknown scope": 401, "service": 401, "changes": 401},
		auth.AccessAdmin:         {"anonymous": 401, "invalid token": 401, "unknown scope": 403, "service": 403, "user": 403, "changes": 403},
		auth.AccessChanges:       {"anonymous": 401, "invalid token": 401, "unknown scope": 403, "service": 403, "user": 403, "admin": 403},
	}
	for name, counts := range map[string]auth.Access{"public counts": auth.AccessPublic, "private counts": auth.AccessUserOrService} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			configure := func(cfg *Config, _ *Deps) { cfg.PrivateCounts = counts != auth.AccessPublic }
			accepting, rejecting := startNode(t, "accepting", configure), startNode(t, "rejecting", configure)
			tested := map[string]bool{}
			for _, c := range accessCases(counts) {
				tested[c.procedure] = true
				for caller, token := range tokens {
					if c.access == auth.AccessAdmin && caller == "admin" {
						continue // most of these calls need a real database
					}

					n, want := accepting, rejected[c.access][caller]
					if c.procedure == likewisev1connect.ReactionServiceWatchCountsProcedure && token != "" {
						want = rejected[auth.AccessUserOrService][caller] // even a public stream checks a token that it receives
					}
					if want != 0 {
						n = rejecting
					}
					require.Equal(t, want, rejectionOf(t, n, c, token), "%s sends %s to %s", caller, c.body, c.procedure)
				}
			}
			store := rejecting.store
			require.Zero(t, store.Sets.Load()+store.Gets.Load()+store.Counts.Load()+store.States.Load(), "a rejected call reached the store")
			for _, method := range rpc.MethodsOf(
				likewisev1.File_likewise_v1_reaction_proto, likewisev1.File_likewise_v1_admin_proto, likewisev1.File_likewise_v1_changes_proto,
			) {
				require.Contains(t, tested, rpc.ProcedureOf(method), "add the RPC to samples_test.go")
			}
		})
	}
}

func TestAccessIsDeniedToProcedureMissingFromAccessTable(t *testing.T) {
	t.Parallel()
	authenticator, err := auth.New(auth.Config{Secret: testSecret}, zap.NewNop(), nil)
	require.NoError(t, err)
	call := rpc.Chain{rpc.Authenticate(authenticator, nil)}.WrapUnary(func(context.Context, connect.AnyRequest) (connect.AnyResponse, error) { return nil, nil })
	for _, ownReaction := range []bool{false, true} {
		req := connect.NewRequest(&likewisev1.GetCountsRequest{OwnReaction: ownReaction})
		req.Header().Set("Authorization", "Bearer "+mint(t, "alice"))
		_, err := call(t.Context(), req)
		require.ErrorAs(t, err, new(*auth.PermissionDeniedError))
	}
}

// R2
func TestAccessTakesUserFromTokenAndNeverFromHeaderOrBody(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1")
	header := map[string]string{"Authorization": "Bearer " + mint(t, "alice"), "User-Id": "bob", "X-User-Id": "bob"}
	status, _ := curl(t, n.url(likewisev1connect.ReactionServiceSetReactionProcedure), `{"videoId":"cat","reaction":"LIKE"}`, header)
	require.Equal(t, http.StatusOK, status)
	status, _ = curl(t, n.url(likewisev1connect.ReactionServiceSetReactionProcedure), `{"videoId":"cat","reaction":"LIKE","userId":"bob"}`, header)
	require.Equal(t, http.StatusBadRequest, status, "the request has no field userId")
	require.Equal(t, storage.Like, n.store.DB.State("cat", "alice").Reaction)
	require.Equal(t, storage.None, n.store.DB.State("cat", "bob").Reaction)
}

// R2
func TestProxiedCallIsRefusedIfConfigured(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1", func(cfg *Config, _ *Deps) { cfg.Auth.RefuseProxied = true })
	_, _ = n.as(t, "alice", connect.WithInterceptors(withHeader("Via", "1.1 proxy"))).SetReaction(t.Context(), like("cat"))
	requireGuard(t, n.store.Sets.Load() == 0, "a call through a proxy writes nothing")
}

// serveKeySet serves a JSON Web Key Set until the test ends, and returns its URL.
func serveKeySet(t *testing.T, document string) string {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(document)) }))
	t.Cleanup(server.Close)
	return server.URL
}

func TestServerStartsWhileLoginServiceIsDown(t *testing.T) {
	t.Parallel()
	_, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	claims := jwt.MapClaims{"sub": "alice", "exp": time.Now().Add(time.Hour).Unix()}
	token, err := jwt.NewWithClaims(jwt.SigningMethodEdDSA, claims).SignedString(private)
	require.NoError(t, err)

	url := serveKeySet(t, "down for maintenance")
	n := startNode(t, "n1", func(cfg *Config, _ *Deps) { cfg.Auth = auth.Config{JWKSURL: url} })
	call := restCall{Method: http.MethodGet, Path: "/v1/reaction-counts:batchGet?videoIds=cat", Header: map[string]string{"Authorization": ""}}
	require.Equal(t, http.StatusOK, n.rest(t, call).Status)
	call.Path, call.Header["Authorization"] = "/v1/videos/cat/reaction", "Bearer "+token
	requireProblem(t, n.rest(t, call), http.StatusServiceUnavailable, "unavailable")
}

// The first request races with the start of Run. Run must load the keys before it serves that request.
func TestServerVerifiesTokenWithJWKSFromFirstRequest(t *testing.T) {
	t.Parallel()
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	url := serveKeySet(t, fmt.Sprintf(`{"keys":[{"kty":"OKP","crv":"Ed25519","x":%q}]}`, base64.RawURLEncoding.EncodeToString(public)))
	claims := jwt.MapClaims{"sub": "alice", "aud": "likes", "exp": time.Now().Add(time.Hour).Unix()}
	token, err := jwt.NewWithClaims(jwt.SigningMethodEdDSA, claims).SignedString(private)
	require.NoError(t, err)

	n := startNode(t, "n1", func(cfg *Config, _ *Deps) { cfg.Auth = auth.Config{JWKSURL: url, Audience: []string{"likes"}} })
	_, err = clientOf(t, n.PublicAddr(), token).SetReaction(t.Context(), like("cat"))
	require.NoError(t, err)
	secretToken := mint(t, "alice")
	_, err = clientOf(t, n.PublicAddr(), secretToken).SetReaction(t.Context(), like("cat"))
	require.ErrorContains(t, err, "the token must be signed by RS256 or ES256 or EdDSA")
	for _, secret := range []string{token, secretToken} {
		require.NotContains(t, fmt.Sprint(n.logs.All()), secret)
	}
}
