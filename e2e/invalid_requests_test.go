package e2e

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"likewise/e2e/harness/testcluster"
	likewisev1 "likewise/proto/likewise/v1"
)

// invalidRequest is a request that a node must refuse, and a part of the error message that it must return.
type invalidRequest struct {
	request request
	want    string
}

// requireRefused sends each request by REST and by gRPC, and requires the error code and the message.
func requireRefused(t *testing.T, c *testcluster.Cluster, code connect.Code, cases map[string]invalidRequest) {
	t.Helper()
	for _, cl := range []client{restClient(t), grpcClient(t)} {
		for name, tc := range cases {
			t.Run(cl.name+"/"+name, func(t *testing.T) {
				_, err := cl.send(t.Context(), c.Nodes()[0], tc.request)
				require.Equal(t, code, connect.CodeOf(err), "error: %v", err)
				require.ErrorContains(t, err, tc.want)
			})
		}
	}
}

func likeRequest(token, video string) request {
	return newRequest(token, &likewisev1.SetReactionRequest{VideoId: video, Reaction: like})
}

// R12: a node refuses each invalid request, explains the mistake in the error, and writes nothing.
func TestInvalidValuesAreRefusedAndWriteNothing(t *testing.T) {
	t.Parallel()
	c, user := sharedCluster(t), uniqueID("user")
	userToken, tooLong := token(t, user), strings.Repeat("x", 256)
	req := func(message proto.Message) request { return newRequest(userToken, message) }
	valid := func() request { return likeRequest(userToken, "cat") }
	const idRule, batchRule = "must be 1 to 255 bytes of UTF-8", "must hold 1 to 100 ids"
	cases := map[string]invalidRequest{
		"missing reaction":          {req(&likewisev1.SetReactionRequest{VideoId: "cat"}), "must be NONE, LIKE or DISLIKE"},
		"unknown reaction":          {req(&likewisev1.SetReactionRequest{VideoId: "cat", Reaction: 99}), "must be NONE, LIKE or DISLIKE"},
		"missing action":            {req(&likewisev1.CastVoteRequest{ContentId: "cat"}), "must be like, dislike or none"},
		"upper-case action":         {req(&likewisev1.CastVoteRequest{ContentId: "cat", Action: "LIKE"}), "must be like, dislike or none"},
		"missing video state":       {newRequest(adminToken(t), &likewisev1.SetVideoStateRequest{VideoId: "cat"}), "must be ACTIVE, DISABLED or DELETED"},
		"empty id":                  {likeRequest(userToken, ""), idRule},
		"long id in SetReaction":    {likeRequest(userToken, tooLong), idRule},
		"long id in DeleteReaction": {req(&likewisev1.DeleteReactionRequest{VideoId: tooLong}), idRule},
		"long id in CastVote":       {req(&likewisev1.CastVoteRequest{ContentId: tooLong, Action: "like"}), idRule},
		"long id in GetReaction":    {req(&likewisev1.GetReactionRequest{VideoId: tooLong}), idRule},
		"long id in GetCounts":      {req(&likewisev1.GetCountsRequest{VideoId: tooLong}), idRule},
		"long idempotency key":      {withKey(tooLong, valid()), "must be at most 128 printable ASCII characters"},
		"two idempotency keys":      {withKey("a", valid()).withHeader("Idempotency-Key", "b"), "Idempotency-Key"},
		"negative expected version": {withField(valid(), "expected_version", int64(-1)), "must be greater than or equal to 0"},
		"two expected versions":     {withField(valid(), "expected_version", int64(7)).withHeader("If-Match", `"8"`), "expected_version"},
		"unquoted If-Match":         {valid().withHeader("If-Match", "7"), "If-Match"},
		"version in If-None-Match":  {valid().withHeader("If-None-Match", `"7"`), "If-None-Match"},
		"negative max staleness":    {req(&likewisev1.GetCountsRequest{VideoId: "cat", MaxStaleness: durationpb.New(-time.Second)}), "must be greater than or equal to 0"},
		"bad consistency token":     {req(&likewisev1.GetCountsRequest{VideoId: "cat", ConsistencyToken: "garbage"}), "consistency_token"},
		"empty batch":               {req(&likewisev1.BatchGetReactionsRequest{}), batchRule},
		"batch of 101 ids":          {req(&likewisev1.BatchGetCountsRequest{VideoIds: slices.Repeat([]string{"cat"}, 101)}), batchRule},
		"bad id in a batch":         {req(&likewisev1.BatchGetCountsRequest{VideoIds: []string{"cat", "a\tb"}}), idRule},
	}
	for _, char := range "\x00\t\n\x1f\x7f\u0080\u009f" {
		cases[fmt.Sprintf("id with %U", char)] = invalidRequest{likeRequest(userToken, "a"+string(char)+"b"), idRule}
	}
	requireRefused(t, c, connect.CodeInvalidArgument, cases)
	require.Zero(t, rowsOf(t, c, user))
}

// R2
func TestInvalidTokensAreRefusedAndWriteNothing(t *testing.T) {
	t.Parallel()
	c, user := sharedCluster(t), uniqueID("user")
	secret, past, future := []byte(testcluster.Secret), time.Now().Add(-time.Hour).Unix(), time.Now().Add(time.Hour).Unix()
	signedBy := func(method jwt.SigningMethod, key any, claims jwt.MapClaims) request {
		signed, err := jwt.NewWithClaims(method, claims).SignedString(key)
		require.NoError(t, err)
		return likeRequest(signed, "cat")
	}
	withClaims := func(claims jwt.MapClaims) request { return signedBy(jwt.SigningMethodHS256, secret, claims) }
	valid, validClaims := token(t, user), jwt.MapClaims{"sub": user, "exp": future}
	anonymous := likeRequest("", "cat")
	requireRefused(t, c, connect.CodeUnauthenticated, map[string]invalidRequest{
		"no token":          {anonymous, "Authorization: Bearer"},
		"read, no token":    {newRequest("", &likewisev1.GetReactionRequest{VideoId: "cat"}), "Authorization: Bearer"},
		"basic auth":        {anonymous.withHeader("Authorization", "Basic YWxpY2U6c2VjcmV0"), "Authorization: Bearer"},
		"two tokens":        {anonymous.withHeader("Authorization", "Bearer "+valid, "Bearer "+valid), "send one"},
		"malformed":         {likeRequest("garbage", "cat"), "cannot be read"},
		"expired":           {withClaims(jwt.MapClaims{"sub": user, "exp": past}), "expired"},
		"not valid yet":     {withClaims(jwt.MapClaims{"sub": user, "exp": future, "nbf": future}), "not valid yet"},
		"no expiry":         {withClaims(jwt.MapClaims{"sub": user}), "'exp'"},
		"no subject":        {withClaims(jwt.MapClaims{"exp": future}), "'sub'"},
		"long subject":      {withClaims(jwt.MapClaims{"sub": strings.Repeat("a", 256), "exp": future}), "'sub'"},
		"signature removed": {likeRequest(valid[:strings.LastIndex(valid, ".")+1], "cat"), "signature"},
		"wrong secret":      {signedBy(jwt.SigningMethodHS256, []byte("the secret of another service"), validClaims), "signature"},
		"algorithm none":    {signedBy(jwt.SigningMethodNone, jwt.UnsafeAllowNoneSignatureType, validClaims), "signed by HS256"},
		"algorithm HS512":   {signedBy(jwt.SigningMethodHS512, secret, validClaims), "signed by HS256"},
	})
	deleteVideo := &likewisev1.SetVideoStateRequest{VideoId: uniqueID("video"), State: likewisev1.VideoState_DELETED}
	requireRefused(t, c, connect.CodePermissionDenied, map[string]invalidRequest{
		"no admin scope":      {newRequest(valid, deleteVideo), "likewise:admin"},
		"similar admin scope": {newRequest(token(t, user, "likewise:administrator", "LIKEWISE:ADMIN"), deleteVideo), "likewise:admin"},
	})
	require.Zero(t, rowsOf(t, c, user))
}

// R2: a node ignores a user id in a header, and refuses a user id in the body or the query.
func TestUserIDIsTakenOnlyFromBearerToken(t *testing.T) {
	t.Parallel()
	c, user, victim, video := sharedCluster(t), uniqueID("user"), uniqueID("user"), uniqueID("video")
	node, userToken := c.Nodes()[0], token(t, user)
	req := likeRequest(userToken, video).withHeader("Cookie", "user_id="+victim)
	for _, name := range []string{"User-Id", "X-User-Id", "X-Forwarded-User", "X-Auth-Request-User", "Remote-User", "From", "Sub", "Likewise-User-Id"} {
		req = req.withHeader(name, victim)
	}
	for _, cl := range allClients(t) {
		_, err := cl.send(t.Context(), node, req)
		require.NoError(t, err, cl.name)
	}
	target := "PUT " + node.Addr() + "/v1/videos/" + video + "/reaction"
	requireHTTP(t, http.StatusBadRequest, userToken, target+"?user_id="+victim, `{"reaction":"DISLIKE"}`)
	requireHTTP(t, http.StatusBadRequest, userToken, target, `{"reaction":"DISLIKE","userId":"`+victim+`"}`)

	require.Equal(t, userRows{Reactions: 1, Changes: 1}, rowsOf(t, c, user))
	require.Zero(t, rowsOf(t, c, victim))
}

// The limit on a request's size applies in every protocol, and also to the size after decompression.
func TestOversizedRequestsAreRefusedAndWriteNothing(t *testing.T) {
	t.Parallel()
	c, user := sharedCluster(t), uniqueID("user")
	node, userToken := c.Nodes()[0], token(t, user)
	oversized := withKey(strings.Repeat("k", 1<<20), likeRequest(userToken, "cat"))
	for _, cl := range append(allClients(t),
		connectClient("Connect gzip", http1Client(t), connect.WithSendGzip()),
		connectClient("gRPC gzip", http2Client(t), connect.WithSendGzip(), connect.WithGRPC()),
	) {
		_, err := cl.send(t.Context(), node, oversized)
		require.Equal(t, connect.CodeInvalidArgument, connect.CodeOf(err), "%s: %v", cl.name, err)
		require.ErrorContains(t, err, "larger than 16384 bytes", cl.name)
	}
	requireHTTP(t, http.StatusRequestHeaderFieldsTooLarge, strings.Repeat("x", 32<<10), "GET "+node.Addr()+"/v1/videos/cat/reaction")
	require.Zero(t, rowsOf(t, c, user))
}
