package lab

import (
	"context"
	"fmt"

	"likewise/storage"
	"likewise/storage/reconcile"
)

const (
	// RepairVideo is the video whose count the page corrupts.
	RepairVideo = videoPrefix + "repair"
	repairUsers = 288
)

type repairReply struct {
	Stored  int64              `json:"stored"`
	Rows    storage.Tally      `json:"rows"`
	Records []reconcile.Repair `json:"records"`
}

func (l *lab) reconciler() reconcile.Reconciler {
	return reconcile.Reconciler{Store: l.Store.DB, Actor: "the Lab"}
}

// repair runs one action on the video of the Repair panel, then reads the video's state.
func (l *lab) repair(ctx context.Context, req struct{ Action string }) (_ repairReply, err error) {
	l.repairMu.Lock()
	defer l.repairMu.Unlock()

	switch req.Action {
	case "read":
		err = l.seed(ctx, RepairVideo, repairUsers)
	case "add":
		err = l.db.AddToCount(ctx, RepairVideo, 1)
	case "subtract":
		err = l.db.AddToCount(ctx, RepairVideo, -1)
	case "delete":
		err = l.db.DeleteCount(ctx, RepairVideo)
	case "check":
		_, err = l.reconciler().Reconcile(ctx, RepairVideo)
	default:
		err = fmt.Errorf("%w: want read, add, subtract, delete or check", errInvalid)
	}
	if err != nil {
		return repairReply{}, err
	}

	recount, err := l.Store.Recount(ctx, RepairVideo)
	if err != nil {
		return repairReply{}, err
	}

	records, err := l.reconciler().Repairs(ctx, RepairVideo, reconcile.Repair{}, 3*storage.Slots) // the last three repairs, or more
	return repairReply{recount.Stored.Likes, recount.Rows, records}, err
}

// seed stores one reaction for each of a number of users, unless the video has that many reactions already.
func (l *lab) seed(ctx context.Context, video storage.VideoID, users int64) error {
	recount, err := l.Store.Recount(ctx, video)
	if err != nil || recount.Rows.Likes+recount.Rows.Dislikes >= users {
		return err
	}

	clicks := make([]click, users)
	for i := range clicks {
		clicks[i] = click{User: fmt.Sprint("viewer-", i), Reaction: "LIKE"}
		if i%4 == 0 {
			clicks[i].Reaction = "DISLIKE"
		}
	}

	_, err = l.setAll(ctx, video, clicks)
	return err
}
