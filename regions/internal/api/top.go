package api

import (
	"cmp"
	"context"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/internal/rpc"
	"likewise/storage/moderation"
)

const (
	defaultTopLimit = 10

	tooLargeWarning = "too many videos to rank: select fewer with a prefix, " +
		`or sort the output of "likewise export --counts", or query the SQL view video_counts`
)

// ListTopVideos lists the most liked and the most disliked videos.
func (s *AdminService) ListTopVideos(ctx context.Context, req *likewisev1.ListTopVideosRequest) (*likewisev1.ListTopVideosResponse, error) {
	top, err := s.cfg.Ranker.Top(ctx, moderation.TopRequest{Prefix: req.GetPrefix(), Fresh: req.GetFresh()})
	if err != nil {
		return nil, err
	}

	limit := cmp.Or(int(req.GetLimit()), defaultTopLimit)
	resp := &likewisev1.ListTopVideosResponse{
		MostLiked:    topVideosToProto(top.MostLiked, limit),
		MostDisliked: topVideosToProto(top.MostDisliked, limit),
		AsOf:         timestamppb.New(top.AsOf),
	}
	if top.TooLarge {
		resp.Warning = tooLargeWarning
	}
	return resp, nil
}

func topVideosToProto(videos []moderation.VideoCounts, limit int) (list []*likewisev1.TopVideo) {
	for _, video := range videos[:min(len(videos), limit)] {
		list = append(list, &likewisev1.TopVideo{
			VideoId:  string(video.Video),
			Likes:    video.Likes,
			Dislikes: video.Dislikes,
			State:    rpc.VideoStateToProto(video.State),
		})
	}
	return list
}

// ListNetworks does one step of the search for the most active networks. A continuation token is the lower bound of
// the next step's user ids.
func (s *AdminService) ListNetworks(ctx context.Context, req *likewisev1.ListNetworksRequest) (*likewisev1.ListNetworksResponse, error) {
	var end time.Time
	if req.GetEndTime() != nil {
		end = req.GetEndTime().AsTime()
	}

	networks, next, err := s.cfg.Ranker.Networks(ctx, req.GetStartTime().AsTime(), end, req.GetContinuationToken())
	if err != nil {
		return nil, err
	}

	resp := &likewisev1.ListNetworksResponse{ContinuationToken: next}
	for _, network := range networks {
		listed := &likewisev1.Network{UserPrefix: network.UserPrefix, Total: activityToProto(network.Total)}
		for _, burst := range network.Bursts {
			listed.Bursts = append(listed.Bursts, activityToProto(burst))
		}
		resp.Networks = append(resp.Networks, listed)
	}
	return resp, nil
}

func activityToProto(a moderation.Activity) *likewisev1.Activity {
	return &likewisev1.Activity{
		Reactions: a.Reactions,
		Visitors:  a.Visitors,
		StartTime: timestamppb.New(a.Start),
		EndTime:   timestamppb.New(a.End),
	}
}
