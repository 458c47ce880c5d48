package peer

import (
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	peerv1 "likewise/proto/likewise/peer/v1"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/internal/rpc"
	"likewise/routing"
	"likewise/storage"
)

// These errors reject an invalid request from a peer. The forwarding node has already validated the request,
// but it may run another release. So the called node validates the request again, and never stores an invalid
// id.
var (
	errBadVideo   = &rpc.InvalidError{Field: "video_id", Message: "is not a video id"}
	errBadUser    = &rpc.InvalidError{Field: "user_id", Message: "is not a user id"}
	errBadKey     = &rpc.InvalidError{Field: "idempotency_key", Message: "must be at most 128 printable ASCII characters"}
	errBadVersion = &rpc.InvalidError{Field: "expected_version", Message: "must not be negative"}
	errVideoCount = &rpc.InvalidError{Field: "video_ids", Message: fmt.Sprintf("must hold 1 to %d ids", rpc.MaxBatch)}
)

var errReadingCount = errors.New("the reply does not have one reading for each requested video")

// setToProto converts a write to its protobuf message. The idempotency key goes into the message, not into the
// HTTP header Idempotency-Key. net/http may resend a request that has this header, and a write must be sent at
// most once.
func setToProto(set storage.Set, timeout time.Duration) *peerv1.SetItem {
	return &peerv1.SetItem{
		UserId:          storage.DecodeUserID(set.User),
		VideoId:         string(set.Video),
		Reaction:        rpc.ReactionToProto(set.Desired),
		IdempotencyKey:  set.IdempotencyKey,
		ExpectedVersion: set.ExpectedVersion,
		TimeoutMicros:   timeout.Microseconds(),
		OverLimit:       usageToProto(set.OverLimit),
	}
}

func setFromProto(item *peerv1.SetItem) (storage.Set, error) {
	desired, err := rpc.ReactionFromProto(item.GetReaction())
	if err != nil {
		return storage.Set{}, err
	}

	video := storage.VideoID(item.GetVideoId())
	user, validUser := storage.EncodeUserID(item.GetUserId())
	switch {
	case !video.Valid():
		return storage.Set{}, errBadVideo
	case !validUser:
		return storage.Set{}, errBadUser
	case !rpc.ValidIdempotencyKey(item.GetIdempotencyKey()):
		return storage.Set{}, errBadKey
	case item.GetExpectedVersion() < 0:
		return storage.Set{}, errBadVersion
	}

	return storage.Set{
		Slot:            rpc.SlotOf(video, user),
		Video:           video,
		User:            user,
		Desired:         desired,
		ExpectedVersion: item.ExpectedVersion,
		IdempotencyKey:  item.GetIdempotencyKey(),
		OverLimit:       usageFromProto(item.GetOverLimit()),
	}, nil
}

func usageToProto(u storage.Usage) *peerv1.Usage {
	return &peerv1.Usage{Reaction: u.Reaction, Key: u.Key}
}

func usageFromProto(u *peerv1.Usage) storage.Usage {
	return storage.Usage{Reaction: u.GetReaction(), Key: u.GetKey()}
}

func resultToProto(r storage.Result) *peerv1.SetResult {
	resp := &peerv1.SetResult{
		Reaction:          rpc.ReactionToProto(r.Reaction),
		Version:           r.Version,
		PreviousReaction:  rpc.ReactionToProto(r.Previous),
		Changed:           r.Changed,
		CommittedAtMicros: r.CommittedAt.UnixMicro(),
		DatabaseIdentity:  r.Identity,
		Used:              usageToProto(r.Used),
	}

	if c := r.Counts; c != nil {
		resp.Counts = &likewisev1.Counts{Likes: c.Likes, Dislikes: &c.Dislikes, AsOf: timestamppb.New(c.AsOf)}
	}
	if r.Shard != nil {
		resp.CounterShard = &peerv1.CounterShard{
			CounterSlot: int64(r.Shard.Slot),
			Likes:       r.Shard.Likes,
			Dislikes:    r.Shard.Dislikes,
			Rev:         r.Shard.Rev,
		}
	}

	return resp
}

func resultFromProto(resp *peerv1.SetResult) (storage.Result, error) {
	reaction, err := rpc.ReactionFromProto(resp.GetReaction())
	if err != nil {
		return storage.Result{}, err
	}
	previous, err := rpc.ReactionFromProto(resp.GetPreviousReaction())
	if err != nil {
		return storage.Result{}, err
	}

	result := storage.Result{
		Previous:    previous,
		Reaction:    reaction,
		Version:     resp.GetVersion(),
		Changed:     resp.GetChanged(),
		CommittedAt: time.UnixMicro(resp.GetCommittedAtMicros()).UTC(),
		Identity:    resp.GetDatabaseIdentity(),
		Used:        usageFromProto(resp.GetUsed()),
	}

	if c := resp.GetCounts(); c != nil {
		result.Counts = &storage.Counts{Tally: storage.Tally{Likes: c.GetLikes(), Dislikes: c.GetDislikes()}, AsOf: c.GetAsOf().AsTime()}
	}
	if shard := resp.GetCounterShard(); shard != nil {
		result.Shard = &storage.CounterShard{
			Slot:     storage.Slot(shard.GetCounterSlot()),
			Likes:    shard.GetLikes(),
			Dislikes: shard.GetDislikes(),
			Rev:      shard.GetRev(),
		}
	}

	return result, nil
}

func keysToProto(topology routing.Topology, user storage.UserID, keys []storage.Key) *peerv1.BatchGetRequest {
	req := &peerv1.BatchGetRequest{
		TopologyEpoch: topology.Epoch,
		TopologyHash:  topology.Hash(),
		UserId:        storage.DecodeUserID(user),
		VideoIds:      make([]string, len(keys)),
	}
	for i, key := range keys {
		req.VideoIds[i] = string(key.Video)
	}
	return req
}

func keysFromProto(req *peerv1.BatchGetRequest) (storage.UserID, []storage.Key, error) {
	if n := len(req.GetVideoIds()); n < 1 || n > rpc.MaxBatch {
		return "", nil, errVideoCount
	}

	user, ok := storage.EncodeUserID(req.GetUserId())
	if !ok {
		return "", nil, errBadUser
	}

	keys := make([]storage.Key, len(req.GetVideoIds()))
	for i, id := range req.GetVideoIds() {
		video := storage.VideoID(id)
		if !video.Valid() {
			return "", nil, errBadVideo
		}
		keys[i] = keyOf(video, user)
	}
	return user, keys, nil
}

func reactionsToProto(reactions []storage.VideoReaction) *peerv1.BatchGetResponse {
	resp := &peerv1.BatchGetResponse{Readings: make([]*peerv1.Reading, len(reactions))}
	for i, r := range reactions {
		resp.Readings[i] = &peerv1.Reading{
			Reaction:     rpc.ReactionToProto(r.Reaction),
			Version:      r.Version,
			VideoDeleted: r.Video == storage.VideoDeleted,
		}
	}
	return resp
}

// reactionsFromProto converts the reply to a request for n videos. The reply says only whether a video is
// deleted, so every other video gets the state storage.VideoActive.
func reactionsFromProto(resp *peerv1.BatchGetResponse, n int) ([]storage.VideoReaction, error) {
	if len(resp.GetReadings()) != n {
		return nil, errReadingCount
	}

	reactions := make([]storage.VideoReaction, len(resp.GetReadings()))
	for i, r := range resp.GetReadings() {
		reaction, err := rpc.ReactionFromProto(r.GetReaction())
		if err != nil {
			return nil, err
		}

		reactions[i] = storage.VideoReaction{State: storage.State{Reaction: reaction, Version: r.GetVersion()}, Video: storage.VideoActive}
		if r.GetVideoDeleted() {
			reactions[i].Video = storage.VideoDeleted
		}
	}
	return reactions, nil
}
