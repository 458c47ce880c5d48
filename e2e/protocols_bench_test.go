package e2e

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/protobuf/proto"

	"likewise/e2e/harness/apiclient"
	"likewise/e2e/harness/testcluster"
	likewisev1 "likewise/proto/likewise/v1"
)

// benchmarkCallers is the number of concurrent calls in BenchmarkProtocols.
const benchmarkCallers = 32

// BenchmarkProtocols measures the node's CPU time for one call in each protocol.
// The health check is the baseline: it needs no token, no validation and no database.
func BenchmarkProtocols(b *testing.B) {
	c := singleNode(b)
	calls := []struct {
		name     string
		messages []proto.Message // each caller sends these in rotation
	}{
		{"HealthCheck", []proto.Message{&grpc_health_v1.HealthCheckRequest{}}},
		{"GetCounts", []proto.Message{&likewisev1.GetCountsRequest{VideoId: "cat"}}},
		{"GetReaction", []proto.Message{&likewisev1.GetReactionRequest{VideoId: "cat"}}},
		{"SetReaction", []proto.Message{
			&likewisev1.SetReactionRequest{VideoId: "cat", Reaction: like},
			&likewisev1.SetReactionRequest{VideoId: "cat", Reaction: dislike},
		}},
	}
	for _, call := range calls {
		for _, cl := range apiclient.All(b) {
			if call.name != "HealthCheck" || cl.Name != "REST" { // the gRPC health check has no REST path
				b.Run(call.name+"/"+cl.Name, func(b *testing.B) { measureNodeCPU(b, c, cl, call.messages) })
			}
		}
	}
}

func measureNodeCPU(b *testing.B, c *testcluster.Cluster, cl apiclient.Client, messages []proto.Message) {
	node, tokens := c.Nodes()[0], make([]string, benchmarkCallers)
	for i := range tokens {
		tokens[i] = token(b, fmt.Sprint("user-", i))
	}
	callConcurrently := func(message proto.Message) {
		var callers errgroup.Group
		for _, token := range tokens {
			callers.Go(func() error {
				_, err := cl.Send(b.Context(), node, apiclient.NewRequest(token, message))
				return err
			})
		}
		require.NoError(b, callers.Wait())
	}
	callConcurrently(messages[0]) // opens the connections
	before := c.Metric(b, node, "process_cpu_seconds_total")
	for i := 1; b.Loop(); i++ {
		callConcurrently(messages[i%len(messages)])
	}
	seconds := c.Metric(b, node, "process_cpu_seconds_total") - before
	b.ReportMetric(seconds*1e6/float64(b.N*benchmarkCallers), "server-µs/op")
	b.ReportMetric(0, "ns/op") // hides the wall time, which includes the callers' work
}
