package e2e

import (
	"fmt"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/reflect/protoreflect"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/workload"
	"likewise/e2e/harness/apiclient"
	"likewise/e2e/harness/wait"
	likewisev1 "likewise/proto/likewise/v1"
)

// conversation sends the calls of one user and one administrator, and formats each reply as a line of text.
//
// For example, the reply to a write looks like "NONE -> LIKE v1, changed, 1:0". The parts are the previous reaction,
// the new reaction, its version, whether the write changed the reaction, and the video's likes and dislikes. The
// database starts a reaction at an unpredictable version, so the text renumbers the versions to start at 1.
type conversation struct {
	t       *testing.T
	clients []apiclient.Client
	nodes   []*cluster.Node
	calls   int // selects the client and the node of the next call

	userToken, adminToken string
	video, otherVideo     string
	versionOffset         map[string]int64 // by video: the real version minus the version in the text
	consistencyToken      string           // of the latest write
	repliesWithCounts     int              // write responses whose counts included the write
}

func newConversation(t *testing.T, clients []apiclient.Client, nodes []*cluster.Node) *conversation {
	return &conversation{
		t: t, clients: clients, nodes: nodes,
		userToken: token(t, uniqueID("user")), adminToken: adminToken(t),
		video: uniqueID("video"), otherVideo: uniqueID("video"),
		versionOffset: map[string]int64{},
	}
}

func (c *conversation) set(reaction likewisev1.Reaction) apiclient.Request {
	return apiclient.NewRequest(c.userToken, &likewisev1.SetReactionRequest{VideoId: c.video, Reaction: reaction})
}

func (c *conversation) remove() apiclient.Request {
	return apiclient.NewRequest(c.userToken, &likewisev1.DeleteReactionRequest{VideoId: c.video})
}

func (c *conversation) vote(action string) apiclient.Request {
	return apiclient.NewRequest(c.userToken, &likewisev1.CastVoteRequest{ContentId: c.video, Action: action})
}

func (c *conversation) get() apiclient.Request {
	return apiclient.NewRequest(c.userToken, &likewisev1.GetReactionRequest{VideoId: c.video})
}

func (c *conversation) counts() apiclient.Request {
	return apiclient.NewRequest("", &likewisev1.GetCountsRequest{VideoId: c.video, ConsistencyToken: c.consistencyToken})
}

func (c *conversation) batch() []string {
	return []string{c.video, c.otherVideo, "video-without-reactions", c.video}
}

func (c *conversation) batchGet() apiclient.Request {
	return apiclient.NewRequest(c.userToken, &likewisev1.BatchGetReactionsRequest{VideoIds: c.batch()})
}

func (c *conversation) batchCounts() apiclient.Request {
	return apiclient.NewRequest("", &likewisev1.BatchGetCountsRequest{VideoIds: c.batch(), ConsistencyToken: c.consistencyToken})
}

func (c *conversation) setState(state likewisev1.VideoState) apiclient.Request {
	return apiclient.NewRequest(c.adminToken, &likewisev1.SetVideoStateRequest{VideoId: c.video, State: state})
}

// ifVersion makes a write conditional through the field expected_version.
func (c *conversation) ifVersion(version int64, req apiclient.Request) apiclient.Request {
	if version != 0 {
		version += c.versionOffset[c.video]
	}
	return withField(req, "expected_version", version)
}

// ifMatch makes a write conditional through the header If-Match.
func (c *conversation) ifMatch(version int64, req apiclient.Request) apiclient.Request {
	return req.WithHeader("If-Match", etag(version+c.versionOffset[c.video]))
}

func withKey(key string, req apiclient.Request) apiclient.Request {
	return withField(req, "idempotency_key", key)
}

func withField(req apiclient.Request, name protoreflect.Name, value any) apiclient.Request {
	message := req.Message.ProtoReflect()
	message.Set(message.Descriptor().Fields().ByName(name), protoreflect.ValueOf(value))
	return req
}

func etag(version int64) string { return fmt.Sprintf(`"%d"`, version) }

// expect sends a request and requires that the formatted reply equals want.
func (c *conversation) expect(req apiclient.Request, want string) {
	c.t.Helper()
	got, err := c.send(req)
	require.Equal(c.t, want, got, "request: %v, error: %v", req.Message, err)
}

// await repeats a count read until every node's formatted reply equals want. After a video's state changes, a node can
// still serve the old reply from its count cache for a short time.
func (c *conversation) await(req apiclient.Request, want string) {
	c.t.Helper()
	wait.Until(c.t, "all nodes reply "+want, func() bool {
		equal := true
		for range c.nodes {
			got, _ := c.send(req)
			equal = equal && got == want
		}
		return equal
	})
}

// send returns the formatted reply or error. It also returns the error itself, for failure messages.
func (c *conversation) send(req apiclient.Request) (string, error) {
	cl, node := c.clients[c.calls%len(c.clients)], c.nodes[c.calls%len(c.nodes)]
	c.calls++
	resp, err := cl.Send(c.t.Context(), node, req)
	if err != nil {
		return c.formatError(err), fmt.Errorf("%s to %s: %w", cl.Name, node.Name(), err)
	}
	if versioned, ok := resp.Message.(interface{ GetVersion() int64 }); ok {
		require.Equal(c.t, etag(versioned.GetVersion()), resp.Header.Get("ETag"))
	}
	switch m := resp.Message.(type) {
	case writeResponse:
		return c.formatWrite(req, m), nil
	case *likewisev1.GetReactionResponse:
		return c.formatState(c.video, m), nil
	case *likewisev1.GetCountsResponse:
		return formatCounts(m.GetCounts()), nil
	case *likewisev1.BatchGetReactionsResponse:
		return formatBatch(c, m.GetOutcomes(), func(o *likewisev1.ReactionOutcome) string { return c.formatState(o.GetVideoId(), o.GetState()) }), nil
	case *likewisev1.BatchGetCountsResponse:
		return formatBatch(c, m.GetOutcomes(), func(o *likewisev1.CountsOutcome) string { return formatCounts(o.GetCounts()) }), nil
	case *likewisev1.SetVideoStateResponse:
		return fmt.Sprintf("%s -> %s, %s, generation %d", m.GetPreviousState(), m.GetState(), formatChanged(m), m.GetGeneration()), nil
	default:
		return fmt.Sprintf("unexpected %T", m), nil
	}
}

// reactionState is any message with a reaction and its version.
type reactionState interface {
	GetReaction() likewisev1.Reaction
	GetVersion() int64
}

// writeResponse is the response of SetReaction, DeleteReaction or CastVote.
type writeResponse interface {
	reactionState
	GetPreviousReaction() likewisev1.Reaction
	GetChanged() bool
	GetConsistencyToken() string
	GetCounts() *likewisev1.Counts
	GetCountsIncludeChange() bool
}

// formatWrite formats the reply to a write. If the reply's counts may lack the write,
// formatWrite reads the counts again with the write's consistency token.
func (c *conversation) formatWrite(req apiclient.Request, m writeResponse) string {
	video := c.video
	if set, ok := req.Message.(*likewisev1.SetReactionRequest); ok {
		video = set.GetVideoId()
	}
	c.consistencyToken = m.GetConsistencyToken()
	counts := formatCounts(m.GetCounts())
	if m.GetCountsIncludeChange() {
		c.repliesWithCounts++
	} else {
		counts, _ = c.send(withField(c.counts(), "video_id", video))
	}
	return fmt.Sprintf("%s -> %s, %s, %s", m.GetPreviousReaction(), c.formatState(video, m), formatChanged(m), counts)
}

func (c *conversation) formatState(video string, state reactionState) string {
	version := state.GetVersion()
	if version != 0 {
		if _, known := c.versionOffset[video]; !known {
			c.versionOffset[video] = version - 1
		}
		version -= c.versionOffset[video]
	}
	return fmt.Sprintf("%s v%d", state.GetReaction(), version)
}

func (c *conversation) formatError(err error) string {
	text := connect.CodeOf(err).String()
	if mismatch := workload.ErrorDetail[*likewisev1.VersionMismatch](err); mismatch != nil {
		text += ", current " + c.formatState(c.video, mismatch)
	}
	if notActive := workload.ErrorDetail[*likewisev1.VideoNotActive](err); notActive != nil {
		text += ", video " + notActive.GetState().String()
	}
	if workload.ErrorDetail[*likewisev1.IdempotencyKeyReused](err) != nil {
		text += ", key reused"
	}
	return text
}

// batchOutcome is the result for one video of a batch call.
type batchOutcome interface {
	GetVideoId() string
	GetError() *likewisev1.ItemError
}

func formatBatch[T batchOutcome](c *conversation, outcomes []T, format func(T) string) string {
	var parts []string
	for i, outcome := range outcomes {
		require.Equal(c.t, c.batch()[i], outcome.GetVideoId())
		if e := outcome.GetError(); e != nil {
			parts = append(parts, c.formatError(apiclient.NewError(e.GetCode(), e.GetMessage(), e.GetDetails()...)))
		} else {
			parts = append(parts, format(outcome))
		}
	}
	return strings.Join(parts, " | ")
}

// formatCounts returns "likes:dislikes".
func formatCounts(counts *likewisev1.Counts) string {
	if counts.GetAsOf().GetSeconds() <= 0 {
		return "counts without an as-of"
	}
	return fmt.Sprintf("%d:%d", counts.GetLikes(), counts.GetDislikes())
}

func formatChanged(m interface{ GetChanged() bool }) string {
	if m.GetChanged() {
		return "changed"
	}
	return "unchanged"
}
