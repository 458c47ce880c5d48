package workload

import (
	"context"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/durationpb"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/verify"
	"likewise/storage"
)

// readCounts tries the nodes of the request's region in turn, until a node returns counts,
// a retry is useless, or MaxAttempts is reached.
func (c *client) readCounts(ctx context.Context, req *countRequest) error {
	token, err := c.token(req.user)
	if err != nil {
		return err
	}

	r := c.regions[req.region]
	first := int(r.turn.Add(1))
	for i := range c.cfg.MaxAttempts {
		n := r.nodes[(first+i)%len(r.nodes)]
		read := CountRead{
			Client:       c.id,
			Region:       r.name,
			Node:         n.name,
			Call:         c.history.Now(),
			MaxStaleness: req.maxStaleness,
			TokenOf:      req.tokenOf,
		}

		attemptCtx, cancel := context.WithTimeout(ctx, c.cfg.AttemptTimeout)
		counts, err := getCounts(verify.WithToken(attemptCtx, token), n, req)
		cancel()
		read.Return = c.history.Now()
		read.Err = err

		// Do not retry a read that a node has validly refused. A node is allowed to refuse some reads, such as a read
		// that demands fresher counts than the node has; see [CountRead.MustSucceed].
		read.Retried = retryable(err) && i+1 < c.cfg.MaxAttempts && (read.MustSucceed() || !connect.IsWireError(err))

		if err == nil {
			c.meter.record(countReadLatency, read.Return-read.Call)
		}
		if c.cfg.Mix.RecordCountReads {
			for _, video := range req.videos {
				c.history.addCountReads(c.withCounts(read, video, counts[video]))
			}
		}

		if !read.Retried {
			break
		}
		storage.Sleep(ctx, defaultBackoff)
	}
	return nil
}

// getCounts calls GetCounts for one video, or BatchGetCounts for several. The result is nil for a video whose read failed.
func getCounts(ctx context.Context, n node, req *countRequest) (map[storage.VideoID]*likewisev1.Counts, error) {
	batch := &likewisev1.BatchGetCountsRequest{}
	if req.maxStaleness > 0 {
		batch.MaxStaleness = durationpb.New(req.maxStaleness)
	}
	if req.tokenOf != nil {
		batch.ConsistencyToken = req.tokenOf.Token
	}

	if len(req.videos) == 1 {
		reply, err := n.GetCounts(ctx, &likewisev1.GetCountsRequest{
			VideoId: string(req.videos[0]), MaxStaleness: batch.GetMaxStaleness(), ConsistencyToken: batch.GetConsistencyToken(),
		})
		return map[storage.VideoID]*likewisev1.Counts{req.videos[0]: reply.GetCounts()}, err
	}

	for _, video := range req.videos {
		batch.VideoIds = append(batch.VideoIds, string(video))
	}
	reply, err := n.BatchGetCounts(ctx, batch)

	counts := make(map[storage.VideoID]*likewisev1.Counts, len(req.videos))
	for _, item := range reply.GetOutcomes() {
		counts[storage.VideoID(item.GetVideoId())] = item.GetCounts()
	}
	return counts, err
}

// withCounts returns a copy of the parameter read, with the video and its counts filled in. If counts is nil, the
// copy has the outcome Failed.
func (c *client) withCounts(read CountRead, video storage.VideoID, counts *likewisev1.Counts) CountRead {
	read.Video = video
	if counts == nil {
		read.Outcome = Failed
		return read
	}

	read.Shown = storage.Tally{Likes: counts.GetLikes(), Dislikes: counts.GetDislikes()}
	read.AsOf = counts.GetAsOf().AsTime().Sub(c.history.Began())
	read.Source = counts.GetSource()
	return read
}
