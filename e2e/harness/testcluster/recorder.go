package testcluster

import (
	"context"
	"slices"
	"sync"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/workload"
	"likewise/regions/verify"
	"likewise/storage"
	"likewise/storage/storagetest"
)

// Set returns an operation that sets a key's reaction.
func Set(key workload.Key, desired storage.Reaction) workload.Op {
	return workload.Op{Kind: workload.Set, Key: key, Desired: desired}
}

// Get returns an operation that reads a key's reaction.
func Get(key workload.Key) workload.Op { return workload.Op{Kind: workload.Get, Key: key} }

// Recorder is a client that sends single operations and records them for [Cluster.Verify].
// It never retries. Its methods may be called concurrently.
type Recorder struct {
	*workload.History
	t       testing.TB
	cluster *Cluster
}

// NewRecorder returns a recorder with an empty history.
func (c *Cluster) NewRecorder(t testing.TB) *Recorder {
	return &Recorder{History: workload.NewHistory(), t: t, cluster: c}
}

// Do sends an operation to a node as the key's user, and returns the operation with its outcome. The test fails if the
// node returns an error code that indicates a bug, such as INTERNAL.
func (r *Recorder) Do(ctx context.Context, n *cluster.Node, op workload.Op) workload.Op {
	token := Token(r.t, string(op.Key.User))

	op.Node = n.Name()
	op.Region = n.Region()
	op = workload.Send(verify.WithToken(ctx, token), r.cluster.Client(n), r.Began(), op)
	r.Add(op)

	if connect.IsWireError(op.Err) {
		assert.Contains(r.t, []connect.Code{
			connect.CodeFailedPrecondition, connect.CodeAlreadyExists, connect.CodeResourceExhausted,
			connect.CodeUnavailable, connect.CodeDeadlineExceeded, connect.CodeCanceled,
		}, connect.CodeOf(op.Err), "%s at %s: %v", op, op.Node, op.Err)
	}
	return op
}

// DoAll sends all operations concurrently, and distributes them round-robin over the nodes. It returns the operations
// with their outcomes, in the original order.
func (r *Recorder) DoAll(ctx context.Context, nodes []*cluster.Node, ops []workload.Op) []workload.Op {
	ops = slices.Clone(ops)
	start := make(chan struct{})
	var clients sync.WaitGroup
	for i := range ops {
		ops[i].Client = i
		clients.Go(func() {
			<-start
			ops[i] = r.Do(ctx, nodes[i%len(nodes)], ops[i])
		})
	}

	close(start)
	clients.Wait()
	return ops
}

// RunWorkload runs simulated users until stop is called or the test ends.
// Without cfg.Regions, the users call all nodes.
func (c *Cluster) RunWorkload(t testing.TB, cfg workload.Config) (running *workload.Workload, stop func()) {
	t.Helper()
	cfg.Token = func(user string) (string, error) { return Token(t, user), nil }
	if cfg.Regions == nil {
		for nodes := range slices.Chunk(c.Nodes(), len(c.Nodes())/len(c.Config.Regions)) {
			region := workload.Region{Name: nodes[0].Region()}
			for _, n := range nodes {
				region.Addrs = append(region.Addrs, n.Addr())
				region.OpsAddrs = append(region.OpsAddrs, n.OpsAddr())
			}
			cfg.Regions = append(cfg.Regions, region)
		}
	}

	running, err := workload.New(cfg)
	require.NoError(t, err)

	return running, storagetest.RunJob(t, func(ctx context.Context) { assert.NoError(t, running.Run(ctx)) })
}
