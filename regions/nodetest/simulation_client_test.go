package nodetest

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"likewise/deploy/local/workload"
	"likewise/e2e/check"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/verify"
	"likewise/storage"
)

// The simulation has few videos and users, so that clients often write the same user's reaction to the same video
// concurrently.
var (
	simVideos = []storage.VideoID{"cat", "dog"}
	simUsers  = []storage.UserID{"alice", "bob", "carol", "dave", "erin"}
)

// simClient sends one call at a time, and records each call in the simulation's history.
type simClient struct {
	*simulation
	id        int
	stubs     []*replyRecorder // one for each node
	writes    int
	versions  map[workload.Key]int64 // the last version that this client has seen
	lastWrite *workload.AckedWrite
}

// replyRecorder keeps the last reply of SetReaction, because workload.Send does not return the reply.
type replyRecorder struct {
	likewisev1connect.ReactionServiceClient
	node  string
	reply *likewisev1.SetReactionResponse
}

func (r *replyRecorder) SetReaction(ctx context.Context, req *likewisev1.SetReactionRequest) (_ *likewisev1.SetReactionResponse, err error) {
	r.reply, err = r.ReactionServiceClient.SetReaction(ctx, req)
	return r.reply, err
}

func (s *simulation) newClient(id int) *simClient {
	c := &simClient{simulation: s, id: id, versions: make(map[workload.Key]int64)}
	httpClient := &http.Client{Transport: newTransport(s.t)}
	for _, n := range s.nodes {
		c.stubs = append(c.stubs, &replyRecorder{ReactionServiceClient: workload.Dial(httpClient, n.publicAddr), node: n.name})
	}
	return c
}

// step sends one random call.
func (c *simClient) step(r simRand) {
	stub, timeout := pick(r, c.stubs...), pick(r, 700*time.Millisecond, 3*time.Second, 6*time.Second)
	key := workload.Key{Video: pick(r, simVideos...), User: pick(r, simUsers...)}
	switch kind := r.IntN(100); {
	case kind < 55:
		op := c.send(stub, timeout, c.randomWrite(r, key))
		if op.Outcome == workload.Unknown && op.IdempotencyKey != "" && r.percent(70) {
			c.send(pick(r, c.stubs...), timeout, op)
		}
	case kind < 70:
		c.send(stub, timeout, workload.Op{Kind: workload.Get, Key: key})
	case kind < 80 && c.lastWrite != nil:
		c.readCounts(stub, timeout, workload.CountRead{Video: c.lastWrite.Key.Video, TokenOf: c.lastWrite})
	default:
		c.readCounts(stub, timeout, workload.CountRead{Video: key.Video, MaxStaleness: pick(r, 0, 0, time.Millisecond, time.Second)})
	}
}

// browse reads the counts of a quiet video, and sometimes likes the video instead. If a node's cache misses such a
// like, the count stays wrong: these reads force no load, and a later write rarely pushes the same counter shard.
func (c *simClient) browse(r simRand) {
	const timeout = 300 * time.Millisecond
	stub := pick(r, c.stubs...)
	key := workload.Key{Video: storage.VideoID(fmt.Sprint("quiet-", r.IntN(6))), User: pick(r, simUsers...)}

	if r.percent(20) {
		c.send(stub, timeout, workload.Op{Kind: workload.Set, Key: key, Desired: storage.Like})
	} else {
		c.readCounts(stub, timeout, workload.CountRead{Video: key.Video})
	}
}

func (c *simClient) randomWrite(r simRand, key workload.Key) workload.Op {
	op := workload.Op{Kind: workload.Set, Key: key, Desired: pick(r, storage.Like, storage.Like, storage.Dislike, storage.None)}
	if c.writes++; r.percent(65) {
		op.IdempotencyKey = fmt.Sprintf("%d-%d", c.id, c.writes)
	}
	if r.percent(20) {
		op.Expected = new(c.versions[key])
	}
	return op
}

// send sends op, which is a SetReaction or a GetReaction, without a retry. It records the outcome in the history.
func (c *simClient) send(stub *replyRecorder, timeout time.Duration, op workload.Op) workload.Op {
	ctx, cancel := context.WithTimeout(c.t.Context(), timeout)
	defer cancel()
	op.Client, op.Node = c.id, stub.node
	op = workload.Send(verify.WithToken(ctx, c.tokens[op.Key.User]), stub, c.history.Began(), op)
	c.history.Add(op)
	if op.HasResult() {
		c.versions[op.Key] = op.Result.Version
	}
	if op.Kind != workload.Set || op.Outcome != workload.OK {
		return op
	}
	c.lastWrite = &workload.AckedWrite{
		Key: op.Key, Reaction: op.Result.Reaction, Call: op.Call, Return: op.Return, Token: stub.reply.GetConsistencyToken(),
	}
	read := workload.CountRead{Video: op.Key.Video, Node: op.Node, Call: op.Call, InSetReply: true}
	if stub.reply.GetCountsIncludeChange() {
		read.Includes = c.lastWrite
	}
	c.recordCounts(read, stub.reply.GetCounts())
	return op
}

// readCounts calls GetCounts without a retry, and records a successful read for the checkers.
func (c *simClient) readCounts(stub *replyRecorder, timeout time.Duration, read workload.CountRead) workload.CountRead {
	ctx, cancel := context.WithTimeout(c.t.Context(), timeout)
	defer cancel()
	req := &likewisev1.GetCountsRequest{VideoId: string(read.Video)}
	if read.MaxStaleness > 0 {
		req.MaxStaleness = durationpb.New(read.MaxStaleness)
	}
	if read.TokenOf != nil {
		req.ConsistencyToken = read.TokenOf.Token
	}
	read.Node, read.Call = stub.node, c.history.Now()
	reply, err := stub.GetCounts(ctx, req)
	read.Err = err
	return c.recordCounts(read, reply.GetCounts())
}

// recordCounts records a finished count read for the consistency checkers. The parameter read describes the request,
// and counts is the reply. If the read failed, counts is nil and nothing is recorded.
func (c *simClient) recordCounts(read workload.CountRead, counts *likewisev1.Counts) workload.CountRead {
	if counts == nil {
		return read
	}
	read.Client, read.Return, read.AsOf = c.id, c.history.Now(), counts.GetAsOf().AsTime().Sub(c.history.Began())
	read.Shown = storage.Tally{Likes: counts.GetLikes(), Dislikes: counts.GetDislikes()}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.countReads = append(c.countReads, read)
	return read
}

// findDrift reads each reaction, and reports the nodes whose counts differ from the sum of the reactions.
func (c *simClient) findDrift() (drift []check.Violation) {
	for _, video := range simVideos {
		var want storage.Tally
		for i, user := range simUsers {
			op := c.send(c.stubs[i%len(c.stubs)], time.Minute, workload.Op{Kind: workload.Get, Key: workload.Key{Video: video, User: user}})
			require.NoError(c.t, op.Err)
			want = want.Plus(op.Result.Reaction.Tally())
		}
		for _, stub := range c.stubs {
			read := c.readCounts(stub, time.Minute, workload.CountRead{Video: video, MaxStaleness: time.Second})
			require.NoError(c.t, read.Err)
			if read.Shown != want {
				detail := fmt.Sprintf("%s shows %v, want %v", stub.node, read.Shown, want)
				drift = append(drift, check.Violation{Rule: check.Drift, Subject: string(video), Detail: detail})
			}
		}
	}
	return drift
}
