package lab

import (
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"likewise/cmd/likewise/internal/lab/naive"
	"likewise/deploy/local/workload"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage"
)

type clicksRequest struct {
	Video string
	// Groups holds groups of simultaneous clicks. Two groups must not have a user in common.
	Groups [][]click
}

type clicksReply struct {
	naive.LabCounts
	// Likewise is the count that a node shows. Users is the number of LIKE rows.
	Likewise int64 `json:"likewise"`
	Users    int64 `json:"users"`
	// Effects has the naive counters' results for the likes of the last group.
	Effects []naive.LabEffect `json:"effects"`
}

// clicks sends the same clicks to Likewise and to the three naive counters, then reads the four counts.
func (l *lab) clicks(ctx context.Context, req clicksRequest) (reply clicksReply, err error) {
	all := slices.Concat(req.Groups...)
	video := storage.VideoID(videoPrefix + req.Video)
	for _, c := range all {
		if err := c.validate(req.Video); err != nil {
			return reply, err
		}
	}

	l.clicksMu.Lock()
	defer l.clicksMu.Unlock()

	if reply.Likewise, err = l.setAll(ctx, video, all); err != nil {
		return reply, err
	}

	for _, group := range req.Groups {
		var users []string
		for _, c := range group {
			if c.Reaction == "LIKE" { // a dislike would change another column, which the page does not show
				users = append(users, c.User)
			}
		}
		if reply.Effects, err = l.db.Like(ctx, video, users); err != nil {
			return reply, err
		}
	}

	recount, err := l.Store.Recount(ctx, video)
	if err != nil {
		return reply, err
	}
	reply.Users = recount.Rows.Likes

	reply.LabCounts, err = l.db.Counts(ctx, video)
	return reply, err
}

// setAll sends clicks concurrently to different nodes. It returns a count of likes that includes all the clicks.
func (l *lab) setAll(ctx context.Context, video storage.VideoID, clicks []click) (int64, error) {
	if len(clicks) == 0 {
		return 0, fmt.Errorf("%w: want at least one click", errInvalid)
	}

	nodes := l.writingNodes()
	replies := make([]*likewisev1.SetReactionResponse, len(clicks))
	var calls errgroup.Group
	calls.SetLimit(64)
	for i, c := range clicks {
		calls.Go(func() (err error) {
			for attempt := range nodes { // a node may still be restarting, and the key makes a retry safe
				if replies[i], _, err = l.set(ctx, nodes[(i+attempt)%len(nodes)], video, c); err == nil {
					break
				}
			}
			return err
		})
	}
	err := calls.Wait()
	if err != nil {
		return 0, err
	}

	last := slices.MaxFunc(replies, func(a, b *likewisev1.SetReactionResponse) int {
		return a.GetCommittedAt().AsTime().Compare(b.GetCommittedAt().AsTime())
	})

	var shown *likewisev1.GetCountsResponse
	for _, node := range nodes {
		req := &likewisev1.GetCountsRequest{VideoId: string(video), ConsistencyToken: last.GetConsistencyToken()}
		shown, err = workload.Dial(l.Client, node.Addr()).GetCounts(ctx, req)
		if err == nil {
			break
		}
	}
	return shown.GetCounts().GetLikes(), err
}
