package nodetest

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/auth"
	"likewise/regions/internal/testkit"
	"likewise/storage"
)

const (
	dislikesPublic = "public"
	dislikesHidden = "hidden"
	dislikesOff    = "off"
)

func withDislikes(mode string) nodeOption {
	return func(cfg *Config, _ *Deps) { cfg.Dislikes = mode }
}

type rawRequest struct {
	method, target, body string
	header               http.Header
}

// inEveryProtocol returns the HTTP requests that make the call: REST or Server-Sent Events, Connect, gRPC and gRPC-Web.
func (c publicCall) inEveryProtocol(t *testing.T, method protoreflect.MethodDescriptor) (requests []rawRequest) {
	t.Helper()
	add := func(verb, target, contentType, body string) {
		requests = append(requests, rawRequest{verb, target, body, http.Header{"Content-Type": {contentType}}})
	}
	for _, call := range c.rest {
		words := append(strings.Fields(call), "")
		add(words[0], words[1], "application/json", words[2])
	}
	message, path := dynamicpb.NewMessage(method.Input()), fmt.Sprintf("/%s/%s", method.Parent().FullName(), method.Name())
	require.NoError(t, protojson.Unmarshal([]byte(c.json), message))
	encoded, err := proto.Marshal(message)
	require.NoError(t, err)
	add(http.MethodPost, path, "application/grpc", testkit.GRPCFrame(0, string(encoded)))
	add(http.MethodPost, path, "application/grpc-web", testkit.GRPCFrame(0, string(encoded)))
	if method.IsStreamingServer() {
		add(http.MethodPost, path, "application/connect+json", testkit.GRPCFrame(0, c.json))
		return requests
	}
	add(http.MethodPost, path, "application/json", c.json)
	if strings.Contains(string(method.Name()), "Get") {
		add(http.MethodGet, path+"?encoding=json&message="+url.QueryEscape(c.json), "", "")
	}
	return requests
}

// recordedReply holds all bytes that a client received for one request.
type recordedReply struct {
	request, text string
	status        int
	hasCounts     bool
}

// recordPublicCalls makes every public call on a new node. Other users set the reaction others, once before the calls
// and once during each stream. Time is fake, so two runs with equal arguments record equal bytes.
func recordPublicCalls(t *testing.T, mode string, claims *auth.Claims, others storage.Reaction) (replies []recordedReply) {
	t.Helper()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1", cacheForOneSecond, withDislikes(mode), func(_ *Config, deps *Deps) {
			deps.ReadOwn = func(context.Context, storage.Page) ([]storage.Own, error) {
				return []storage.Own{{Counts: &storage.Counts{Tally: storage.Tally{Dislikes: int64(others)}, AsOf: time.Now()}}}, nil
			}
		})
		react := func() {
			n.store.DB.Set(storage.Set{Video: "cat", User: storage.UserID(fmt.Sprint(time.Now().Unix())), Desired: others})
		}
		react()
		time.Sleep(10 * time.Millisecond) // no call coincides with a poll
		transport, methods := newH2CTransport(t), likewisev1.File_likewise_v1_reaction_proto.Services().Get(0).Methods()
		for i := range methods.Len() {
			method := methods.Get(i)
			require.Contains(t, publicCalls, method.Name(), "add the RPC to publicCalls")
			for _, call := range publicCalls[method.Name()] {
				for _, r := range call.inEveryProtocol(t, method) {
					if claims != nil {
						r.header.Set("Authorization", "Bearer "+mintClaims(t, *claims))
					}
					if method.IsStreamingServer() {
						time.AfterFunc(time.Second, react)
					}
					reply := n.record(t, transport, r)
					reply.hasCounts = call.hasCounts
					replies = append(replies, reply)
				}
			}
		}
	})
	return replies
}

// record sends a request, and reads the reply for at most two seconds, because a stream never ends.
func (n *node) record(t *testing.T, transport *http.Transport, r rawRequest) recordedReply {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, r.method, "http://"+n.PublicAddr()+r.target, strings.NewReader(r.body))
	require.NoError(t, err)
	req.Header = r.header
	resp, err := transport.RoundTrip(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	var body bytes.Buffer
	_, _ = io.Copy(&body, resp.Body) // a stream ends with the timeout
	synctest.Wait()
	request := fmt.Sprint(r.method, " ", r.target, " ", r.header.Get("Content-Type"))
	text := regexp.MustCompile(`[0-9a-f]{32}`).ReplaceAllString(fmt.Sprint(resp.Header, body.String(), resp.Trailer), "a random request id")
	return recordedReply{request: request, text: text, status: resp.StatusCode}
}

// R18: the test makes every public call twice, with and without dislikes of other users, and compares all bytes of the
// replies. The rows with seesDislikes show that the comparison notices a dislike in each reply that has counts.
func TestDislikesReachOnlyPermittedCallersOnEveryRoute(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		mode         string
		claims       *auth.Claims
		seesDislikes bool
	}{
		"hidden, no token": {dislikesHidden, nil, false},
		"hidden, user":     {dislikesHidden, &auth.Claims{Subject: "ann"}, false},
		"off, other scope": {dislikesOff, &auth.Claims{Subject: "ann", Scopes: []string{auth.ScopeChanges}}, false},
		"hidden, service":  {dislikesHidden, &auth.Claims{Subject: "ann", Scopes: []string{auth.ScopeService}}, true},
		"off, admin":       {dislikesOff, &auth.Claims{Subject: "ann", Scopes: []string{auth.ScopeAdmin}}, true},
		"public, user":     {dislikesPublic, &auth.Claims{Subject: "ann"}, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			without := recordPublicCalls(t, tt.mode, tt.claims, storage.None)
			for i, reply := range recordPublicCalls(t, tt.mode, tt.claims, storage.Dislike) {
				if tt.claims != nil {
					require.Equal(t, http.StatusOK, reply.status, reply)
				}
				if tt.seesDislikes && reply.hasCounts {
					require.NotEqual(t, without[i].text, reply.text, reply.request)
				} else {
					require.Equal(t, without[i].text, reply.text, reply.request)
					require.NotContains(t, reply.text, `"dislikes"`, reply.request)
				}
				if tt.seesDislikes && tt.mode != dislikesPublic {
					require.Contains(t, reply.text, "Cache-Control:[private, no-store]", reply.request)
				}
			}
			t.Logf("compared %d replies", len(without))
		})
	}
}

// R18
func TestDislikesHiddenKeepsCachedRepliesFromPrivilegedCallers(t *testing.T) {
	t.Parallel()
	get := func(n *node, token, etag string) answer {
		header := map[string]string{"Authorization": "Bearer " + token, "If-None-Match": etag}
		return n.rest(t, restCall{Method: http.MethodGet, Path: batchCounts + "?videoIds=cat", Header: header})
	}
	hidden := startNode(t, "n1", cacheForOneSecond, withDislikes(dislikesHidden))
	public := get(hidden, "invalid", "")
	require.Equal(t, "DISLIKES_HIDDEN", public.Body["dislikeMode"])
	require.Equal(t, []string{"Authorization", "Accept-Encoding"}, public.Header.Values("Vary"))
	etag, service := public.Header.Get("ETag"), mintClaims(t, auth.Claims{Scopes: []string{auth.ScopeService}})
	require.Equal(t, http.StatusNotModified, get(hidden, mint(t, "ann"), etag).Status)
	require.Contains(t, get(hidden, service, etag).Raw, `"dislikes":"0"`)
	off := startNode(t, "n2", cacheForOneSecond, withDislikes(dislikesOff))
	require.Equal(t, "DISLIKES_OFF", get(off, "invalid", etag).Body["dislikeMode"], "the ETag follows the mode")
}

// R18
func TestDislikesOffRefusesOnlyNewDislikes(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		c := startCluster(t, oneRegion, withDislikes(dislikesOff))
		client := c.front.as(t, c.user) // the node forwards this user's writes
		_, err := client.SetReaction(t.Context(), &likewisev1.SetReactionRequest{VideoId: "cat", Reaction: likewisev1.Reaction_DISLIKE})
		require.Contains(t, requireCode(t, connect.CodeInvalidArgument, err).Message(), "--dislikes off")
		_, err = client.CastVote(t.Context(), &likewisev1.CastVoteRequest{ContentId: "cat", Action: "dislike"})
		requireOnlyCode(t, connect.CodeInvalidArgument, err)
		require.Zero(t, c.home.store.Sets.Load())
		for _, action := range []string{"none", "like"} {
			c.home.store.DB.Set(storage.Set{Video: "cat", User: c.user, Desired: storage.Dislike})
			reply, err := client.CastVote(t.Context(), &likewisev1.CastVoteRequest{ContentId: "cat", Action: action})
			require.NoError(t, err)
			require.Equal(t, likewisev1.Reaction_DISLIKE, reply.GetPreviousReaction())
			require.NotContains(t, protojson.Format(reply), "dislikes")
			require.True(t, reply.GetCountsIncludeChange())
		}
	})
}

func TestDisabledVideoIsReportedByReadsETagAndStreams(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1", cacheForOneSecond, withDislikes(dislikesHidden))
		stream, etag := n.openStream(t, "", []string{"cat"}), ""
		for _, state := range []storage.VideoState{storage.VideoActive, storage.VideoDisabled, storage.VideoActive} {
			n.store.DB.SetVideoState("cat", state)
			disabled := state == storage.VideoDisabled
			for range 2 { // the change, and its repeat with a later as-of
				require.True(t, stream.Receive(), stream.Err())
				require.Len(t, stream.Msg().GetOutcomes(), 1)
				require.Equal(t, disabled, stream.Msg().GetOutcomes()[0].GetCounts().GetDisabled())
			}
			got := n.rest(t, restCall{Method: http.MethodGet, Path: catCounts, Header: map[string]string{"If-None-Match": etag}})
			require.Subset(t, got.Body["counts"], map[string]any{"disabled": disabled})
			etag = got.Header.Get("ETag")
		}
	})
}
