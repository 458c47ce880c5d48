package api

import (
	"cmp"
	"context"
	"strconv"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/internal/rpc"
	"likewise/storage"
	"likewise/storage/changes"
)

const (
	defaultChangesPageSize = 1000
	allSlots               = "0-255"
)

var (
	errBadSlots     = &rpc.InvalidError{Field: "slots", Message: "must be a range within " + allSlots + ", such as 0-127"}
	errBadStartTime = &rpc.InvalidError{Field: "start_time", Message: "must be a valid time in the years 1 to 9999"}
)

// ChangeReader reads one page of the change log. It implements likewise.v1.ChangeService.
type ChangeReader func(context.Context, changes.Request) (changes.Page, error)

// ListChanges returns the next page of the change log.
func (read ChangeReader) ListChanges(ctx context.Context, req *likewisev1.ListChangesRequest) (*likewisev1.ListChangesResponse, error) {
	request, err := changesRequest(req)
	if err != nil {
		return nil, err
	}

	page, err := read(ctx, request)
	if err != nil {
		return nil, err
	}

	list := make([]*likewisev1.Change, len(page.Changes))
	for i, c := range page.Changes {
		list[i] = &likewisev1.Change{
			Id:               c.ID,
			VideoId:          string(c.Video),
			UserId:           storage.DecodeUserID(c.User),
			PreviousReaction: rpc.ReactionToProto(c.Previous),
			Reaction:         rpc.ReactionToProto(c.Reaction),
			Version:          c.Version,
			Time:             timestamppb.New(c.Time),
			Cause:            likewisev1.Cause_USER + likewisev1.Cause(c.Cause), // both types list the causes in the same order
		}
	}

	return &likewisev1.ListChangesResponse{Changes: list, Cursor: page.Cursor, More: page.More, AsOf: timestamppb.New(page.AsOf)}, nil
}

// changesRequest converts a validated request, which sets exactly one of cursor, start and start_time.
func changesRequest(req *likewisev1.ListChangesRequest) (r changes.Request, err error) {
	r.Cursor = req.GetCursor()
	r.PageSize = cmp.Or(int(req.GetPageSize()), defaultChangesPageSize)

	switch startTime := req.GetStartTime(); {
	case r.Cursor != "":
		return r, nil
	case req.GetStart() == likewisev1.Start_OLDEST:
		r.Start = changes.Oldest
	case req.GetStart() == likewisev1.Start_NOW:
		r.Start = changes.Now
	case req.GetStart() == likewisev1.Start_LATEST:
		r.Start = changes.Latest
	case startTime.IsValid():
		r.Start = changes.AtTime
		r.Time = startTime.AsTime()
	default:
		return r, errBadStartTime
	}

	r.First, r.Last, err = parseSlots(cmp.Or(req.GetSlots(), allSlots))
	return r, err
}

// parseSlots parses a range of slots, such as "0-127". The range includes both ends.
func parseSlots(text string) (first, last storage.Slot, err error) {
	from, to, _ := strings.Cut(text, "-")
	low, lowErr := strconv.ParseUint(from, 10, 8) // a slot has 8 bits
	high, highErr := strconv.ParseUint(to, 10, 8)
	if lowErr != nil || highErr != nil || low > high {
		return 0, 0, errBadSlots
	}
	return storage.Slot(low), storage.Slot(high), nil
}
