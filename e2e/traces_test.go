package e2e

import (
	"encoding/hex"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	tracev1 "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"likewise/deploy/local/cluster"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
)

// collector receives traces by OTLP over HTTP.
type collector struct {
	mu       sync.Mutex
	received []byte // all requests; concatenated protobuf messages decode as one message
}

func (c *collector) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // a killed node may send half a request
	c.mu.Lock()
	defer c.mu.Unlock()
	c.received = append(c.received, body...)
}

// trace returns the spans of one trace by "node name", and the bytes of all traces.
func (c *collector) trace(t *testing.T, id string) (spans map[string]*tracev1.Span, raw string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var data tracev1.TracesData
	require.NoError(t, proto.Unmarshal(c.received, &data))
	spans = make(map[string]*tracev1.Span)
	for _, node := range data.GetResourceSpans() {
		attributes := make(map[string]string)
		for _, attribute := range node.GetResource().GetAttributes() {
			attributes[attribute.GetKey()] = attribute.GetValue().GetStringValue()
		}
		for _, scope := range node.GetScopeSpans() {
			for _, span := range scope.GetSpans() {
				if hex.EncodeToString(span.GetTraceId()) == id {
					spans[attributes["service.instance.id"]+" "+span.GetName()] = span
				}
			}
		}
	}
	return spans, string(c.received)
}

// R53
func TestTraceFollowsForwardedCallAcrossNodes(t *testing.T) {
	t.Parallel()
	traces := new(collector)
	server := httptest.NewServer(traces)
	t.Cleanup(server.Close)
	c := testcluster.Start(t, cluster.Config{Regions: []string{"eu", "us"}, NodesPerRegion: 1, Env: []string{
		"OTEL_EXPORTER_OTLP_ENDPOINT=" + server.URL, "OTEL_BSP_SCHEDULE_DELAY=10", "OTEL_TRACES_SAMPLER=parentbased_always_off",
	}})
	user := string(c.KeysAt(t, "us-1", "cat", 1)[0].User)
	bearer := token(t, user)

	// call sends a REST request to eu-1. Its trace must consist of the named spans, each a child of the previous span.
	call := func(method, body, traceID string, status int, names ...string) (spans map[string]*tracev1.Span) {
		req, err := http.NewRequestWithContext(t.Context(), method, "http://"+c.Node("eu-1").Addr()+"/v1/videos/cat/reaction", strings.NewReader(body))
		require.NoError(t, err)
		parent := "b7ad6b7169203331"
		req.Header = http.Header{
			"Authorization": {"Bearer " + bearer}, "Content-Type": {"application/json"},
			"Traceparent": {"00-" + traceID + "-" + parent + "-01"}, "Tracestate": {"site=" + user},
		}
		resp, err := c.HTTP.Do(req)
		require.NoError(t, err)
		resp.Body.Close()
		require.Equal(t, status, resp.StatusCode)
		var raw string
		wait.Until(t, "the collector has the whole trace", func() bool {
			spans, raw = traces.trace(t, traceID)
			return len(spans) >= len(names)
		})
		for _, name := range names {
			require.Contains(t, spans, name)
			require.Equal(t, parent, hex.EncodeToString(spans[name].GetParentSpanId()), name)
			parent = hex.EncodeToString(spans[name].GetSpanId())
		}
		require.NotContains(t, raw, user)
		require.NotContains(t, raw, bearer)
		return spans
	}

	const atHome, transaction = "us-1 likewise.peer.v1.PeerService/SetMany", "us-1 transaction"
	write := []string{"eu-1 likewise.v1.ReactionService/SetReaction", "eu-1 forward", atHome, transaction}
	spans := call(http.MethodPut, `{"reaction":"LIKE"}`, strings.Repeat("a", 32), http.StatusOK, write...)
	require.Len(t, spans[atHome].GetLinks(), 1)
	require.Equal(t, spans[transaction].GetSpanId(), spans[atHome].GetLinks()[0].GetSpanId())

	spans = call(http.MethodPut, `{"reaction":"NONE","expectedVersion":"0"}`, strings.Repeat("b", 32), http.StatusPreconditionFailed, write...)
	require.Contains(t, spans[write[0]].String(), "version-mismatch")

	call(http.MethodGet, "", strings.Repeat("c", 32), http.StatusOK,
		"eu-1 likewise.v1.ReactionService/GetReaction", "eu-1 forward", "us-1 likewise.peer.v1.PeerService/BatchGet")
}
