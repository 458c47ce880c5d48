package lab

import (
	"context"
	"fmt"

	"likewise/storage"
	"likewise/storage/reconcile"
)

const (
	// RepairVideo is the video whose count the page damages.
	RepairVideo = videoPrefix + "repair"
	repairUsers = 288
)

type repairReply struct {
	Stored int64             `json:"stored"`
	Rows   storage.Tally     `json:"rows"`
	Audits []reconcile.Audit `json:"audits"`
}

func (l *lab) reconciler() reconcile.Reconciler {
	return reconcile.Reconciler{Store: l.Store.DB, Actor: "the Lab"}
}

// repair runs one action on the video of the Repair panel, then reads the video's state.
func (l *lab) repair(ctx context.Context, req struct{ Action string }) (_ repairReply, err error) {
	l.repairing.Lock()
	defer l.repairing.Unlock()
	switch req.Action {
	case "read":
		err = l.seed(ctx)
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
	audits, err := l.reconciler().Audits(ctx, RepairVideo, reconcile.Audit{}, 3*storage.Slots) // the last three repairs, or more
	return repairReply{recount.Stored.Likes, recount.Rows, audits}, err
}

// seed gives the video its reactions, unless it has them.
func (l *lab) seed(ctx context.Context) error {
	recount, err := l.Store.Recount(ctx, RepairVideo)
	if err != nil || recount.Rows.Likes+recount.Rows.Dislikes >= repairUsers {
		return err
	}
	clicks := make([]click, repairUsers)
	for i := range clicks {
		clicks[i] = click{User: fmt.Sprint("viewer-", i), Reaction: "LIKE"}
		if i%4 == 0 {
			clicks[i].Reaction = "DISLIKE"
		}
	}
	_, err = l.setAll(ctx, RepairVideo, clicks)
	return err
}
