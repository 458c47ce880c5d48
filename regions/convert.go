package regions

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

// setToPeer never puts the key into a header: net/http takes the header
// Idempotency-Key as leave to send a request again.
func setToPeer(set storage.Set, patience time.Duration) *peerv1.SetItem {
	return &peerv1.SetItem{
		UserId:          storage.DecodeUserID(set.User),
		VideoId:         string(set.Video),
		Reaction:        rpc.ReactionToProto(set.Desired),
		IdempotencyKey:  set.IdempotencyKey,
		ExpectedVersion: set.ExpectedVersion,
		TimeoutMicros:   patience.Microseconds(),
		OverLimit:       usageToPeer(set.OverLimit),
	}
}

func usageToPeer(u storage.Usage) *peerv1.Usage {
	return &peerv1.Usage{Reaction: u.Reaction, Video: u.Video, Key: u.Key}
}

func usageFromPeer(u *peerv1.Usage) storage.Usage {
	return storage.Usage{Reaction: u.GetReaction(), Video: u.GetVideo(), Key: u.GetKey()}
}

func setFromPeer(item *peerv1.SetItem) (storage.Set, error) {
	desired, err := rpc.ReactionFromProto(item.GetReaction())
	if err != nil {
		return storage.Set{}, err
	}
	video, user, err := idsFromPeer(item)
	if err != nil {
		return storage.Set{}, err
	}
	if !rpc.ValidIdempotencyKey(item.GetIdempotencyKey()) || item.GetExpectedVersion() < 0 {
		return storage.Set{}, errBadKey
	}
	return storage.Set{
		Slot:            rpc.SlotOf(video, user),
		Video:           video,
		User:            user,
		Desired:         desired,
		ExpectedVersion: item.ExpectedVersion,
		IdempotencyKey:  item.GetIdempotencyKey(),
		OverLimit:       usageFromPeer(item.GetOverLimit()),
	}, nil
}

type peerRequest interface {
	GetVideoId() string
	GetUserId() string
}

// idsFromPeer checks once more what the front door has checked: ids of another
// form must never get into the database, whatever version a peer has.
func idsFromPeer(req peerRequest) (storage.VideoID, storage.UserID, error) {
	if !storage.VideoID(req.GetVideoId()).Valid() {
		return "", "", errBadVideo
	}
	user, ok := storage.EncodeUserID(req.GetUserId())
	if !ok {
		return "", "", errBadUser
	}
	return storage.VideoID(req.GetVideoId()), user, nil
}

var (
	errBadVideo = &rpc.InvalidError{Field: "video_id", Message: "is not a video id"}
	errBadKey   = &rpc.InvalidError{Field: "idempotency_key", Message: "or expected_version is not valid"}
	errBadUser  = &rpc.InvalidError{Field: "user_id", Message: "is not a user id"}
)

func resultToPeer(r storage.Result) *peerv1.SetResult {
	resp := &peerv1.SetResult{
		Reaction:          rpc.ReactionToProto(r.Reaction),
		Version:           r.Version,
		PreviousReaction:  rpc.ReactionToProto(r.Previous),
		Changed:           r.Changed,
		CommittedAtMicros: r.CommittedAt.UnixMicro(),
		DatabaseIdentity:  r.Identity,
		Used:              usageToPeer(r.Used),
	}
	if c := r.Counts; c != nil {
		resp.Counts = &likewisev1.Counts{Likes: c.Likes, Dislikes: c.Dislikes, AsOf: timestamppb.New(c.AsOf)}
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

func resultFromPeer(resp *peerv1.SetResult) (storage.Result, error) {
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
		Used:        usageFromPeer(resp.GetUsed()),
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

func batchToPeer(by routing.Topology, user storage.UserID, places []storage.Key) *peerv1.BatchGetRequest {
	req := &peerv1.BatchGetRequest{TopologyEpoch: by.Epoch, TopologyHash: by.Hash(), UserId: storage.DecodeUserID(user), VideoIds: make([]string, len(places))}
	for i, place := range places {
		req.VideoIds[i] = string(place.Video)
	}
	return req
}

var errBadBatch = &rpc.InvalidError{Field: "video_ids", Message: fmt.Sprintf("must hold 1 to %d ids", rpc.MaxBatch)}

func batchFromPeer(req *peerv1.BatchGetRequest) (storage.UserID, []storage.Key, error) {
	if n := len(req.GetVideoIds()); n < 1 || n > rpc.MaxBatch {
		return "", nil, errBadBatch
	}
	user, ok := storage.EncodeUserID(req.GetUserId())
	if !ok {
		return "", nil, errBadUser
	}
	places := make([]storage.Key, len(req.GetVideoIds()))
	for i, id := range req.GetVideoIds() {
		if !storage.VideoID(id).Valid() {
			return "", nil, errBadVideo
		}
		video := storage.VideoID(id)
		places[i] = storage.Key{Slot: rpc.SlotOf(video, user), Video: video}
	}
	return user, places, nil
}

func readingsToPeer(readings []storage.VideoReaction) *peerv1.BatchGetResponse {
	resp := &peerv1.BatchGetResponse{Readings: make([]*peerv1.Reading, len(readings))}
	for i, r := range readings {
		resp.Readings[i] = &peerv1.Reading{
			Reaction:     rpc.ReactionToProto(r.Reaction),
			Version:      r.Version,
			VideoDeleted: r.Video == storage.VideoDeleted,
		}
	}
	return resp
}

var errOtherBatch = errors.New("another number of reactions was answered than was asked for")

// readingsFromPeer takes the answer to a request for n. Of the videos it knows
// only whether they are deleted.
func readingsFromPeer(resp *peerv1.BatchGetResponse, n int) ([]storage.VideoReaction, error) {
	if len(resp.GetReadings()) != n {
		return nil, errOtherBatch
	}
	readings := make([]storage.VideoReaction, len(resp.GetReadings()))
	for i, r := range resp.GetReadings() {
		reaction, err := rpc.ReactionFromProto(r.GetReaction())
		if err != nil {
			return nil, err
		}
		readings[i] = storage.VideoReaction{State: storage.State{Reaction: reaction, Version: r.GetVersion()}, Video: storage.VideoActive}
		if r.GetVideoDeleted() {
			readings[i].Video = storage.VideoDeleted
		}
	}
	return readings, nil
}
