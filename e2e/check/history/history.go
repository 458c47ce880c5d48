// Package history puts what clients of package traffic remember into the terms
// of the checkers.
package history

import (
	"time"

	"likewise/deploy/local/workload"
	"likewise/e2e/check"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage"
)

// Ops returns Sets and Gets as package check has them.
func Ops(ops []workload.Op) []check.Op {
	out := make([]check.Op, len(ops))
	for i := range ops {
		out[i] = opOf(&ops[i])
	}
	return out
}

func opOf(op *workload.Op) check.Op {
	c := check.Op{
		Kind: kindOf(op.Kind), Key: keyOf(op.Key), Client: op.Client, Call: op.Start, Return: op.End,
		Desired: Reaction(op.Desired), Expected: op.Expected, IdempotencyKey: op.IdempotencyKey, Outcome: outcomeOf(op),
	}
	switch c.Outcome {
	case check.OK:
		c.Result = check.Result{Reaction: Reaction(op.State.Reaction), Version: op.State.Version, Changed: op.Changed}
		if op.Kind == workload.Set {
			c.Result.Previous = Reaction(op.Previous)
		}
	case check.Refused:
		c.Result = check.Result{Reaction: Reaction(op.State.Reaction), Version: op.State.Version}
	}
	return c
}

func kindOf(k workload.Kind) check.Kind {
	if k == workload.Get {
		return check.Get
	}
	return check.Set
}

func keyOf(k workload.Key) check.Key {
	return check.Key{Video: storage.VideoID(k.Video), User: storage.UserID(k.User)}
}

func outcomeOf(op *workload.Op) check.Outcome {
	switch op.Refused {
	case workload.VersionMismatch:
		return check.Refused
	case workload.KeyReused:
		return check.KeyReused
	case workload.VideoShut:
		return check.VideoShut
	default:
		return outcome(op.Outcome)
	}
}

func outcome(o workload.Outcome) check.Outcome {
	switch o {
	case workload.OK:
		return check.OK
	case workload.Failed:
		return check.Failed
	default:
		return check.Unknown
	}
}

// Reaction returns a reaction of the API as it is stored.
func Reaction(r likewisev1.Reaction) storage.Reaction {
	switch r {
	case likewisev1.Reaction_LIKE:
		return storage.Like
	case likewisev1.Reaction_DISLIKE:
		return storage.Dislike
	default:
		return storage.None
	}
}

// Answers returns the looks that were answered. began is when their history
// began; see [workload.History.Began].
func Answers(looks []workload.Look, began time.Time) []check.Answer {
	out := make([]check.Answer, 0, len(looks))
	for i := range looks {
		if look := &looks[i]; look.Outcome == workload.OK {
			out = append(out, check.Answer{
				Video: storage.VideoID(look.Video), Door: look.Door, Client: look.Client, Called: look.Start, Returned: look.End,
				Shown: storage.Tally(look.Shown), AsOf: look.AsOf.Sub(began),
				MaxAge: look.MaxAge, Token: receiptOf(look.With), Own: receiptOf(look.Own),
			})
		}
	}
	return out
}

func receiptOf(r *workload.Receipt) *check.Receipt {
	if r == nil {
		return nil
	}
	return &check.Receipt{Key: keyOf(r.Key), Reaction: Reaction(r.Reaction), Called: r.Start, Returned: r.End}
}

// States returns what became of videos.
func States(changes []workload.Change) []check.StateChange {
	out := make([]check.StateChange, len(changes))
	for i, c := range changes {
		out[i] = check.StateChange{
			Video: storage.VideoID(c.Video), Takes: c.State == likewisev1.VideoState_ACTIVE,
			Called: c.Start, Returned: c.End, Outcome: outcome(c.Outcome),
		}
	}
	return out
}

// Beats returns when operations were served: Sets and Gets, and looks that were
// asked for by themselves. A batch is one for each of its videos.
func Beats(ops []workload.Op, looks []workload.Look) []check.Beat {
	beats := make([]check.Beat, 0, len(ops)+len(looks))
	for i := range ops {
		op := &ops[i]
		beats = append(beats, check.Beat{
			Client: op.Client, Region: op.Region, Kind: kindOf(op.Kind), Key: keyOf(op.Key), Called: op.Start, Returned: op.End,
			Served: op.Outcome == workload.OK || op.Refused != workload.NotRefused,
		})
	}
	for i := range looks {
		if look := &looks[i]; !look.Beside && (look.Outcome == workload.OK || look.Plain()) {
			beats = append(beats, check.Beat{
				Client: look.Client, Region: look.Region, Kind: check.Look, Key: check.Key{Video: storage.VideoID(look.Video)},
				Called: look.Start, Returned: look.End, Served: look.Outcome == workload.OK,
			})
		}
	}
	return beats
}
