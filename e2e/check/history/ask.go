package history

import (
	"context"
	"time"

	"likewise/deploy/local/workload"
	"likewise/e2e/check"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/storage"
)

// Ask carries out a Set or a Get at a front door, once, as whoever ctx has the
// token of; see [workload.WithToken]. It returns the operation with what was told,
// and when, since a history began. The error is the call's; what it means is the
// operation's outcome.
func Ask(ctx context.Context, door likewisev1connect.ReactionServiceClient, began time.Time, op check.Op) (check.Op, error) {
	ask := set
	if op.Kind == check.Get {
		ask = get
	}
	op.Call = time.Since(began)
	result, err := ask(ctx, door, op)
	op.Return = time.Since(began)
	op.Outcome, op.Result = told(result, err)
	return op, err
}

func set(ctx context.Context, door likewisev1connect.ReactionServiceClient, op check.Op) (check.Result, error) {
	reply, err := door.SetReaction(ctx, &likewisev1.SetReactionRequest{
		VideoId: string(op.Key.Video), Reaction: wire(op.Desired), IdempotencyKey: op.IdempotencyKey, ExpectedVersion: op.Expected,
	})
	return check.Result{
		Previous: Reaction(reply.GetPreviousReaction()), Reaction: Reaction(reply.GetReaction()),
		Version: reply.GetVersion(), Changed: reply.GetChanged(),
	}, err
}

func get(ctx context.Context, door likewisev1connect.ReactionServiceClient, op check.Op) (check.Result, error) {
	reply, err := door.GetReaction(ctx, &likewisev1.GetReactionRequest{VideoId: string(op.Key.Video)})
	return check.Result{Reaction: Reaction(reply.GetReaction()), Version: reply.GetVersion()}, err
}

// told says what an answer means. A refusal for a version tells the state; other
// errors tell nothing.
func told(result check.Result, err error) (check.Outcome, check.Result) {
	if err == nil {
		return check.OK, result
	}
	if is, ok := workload.Detail[*likewisev1.VersionMismatch](err); ok {
		return check.Refused, check.Result{Reaction: Reaction(is.GetReaction()), Version: is.GetVersion()}
	}
	if _, ok := workload.Detail[*likewisev1.IdempotencyKeyReused](err); ok {
		return check.KeyReused, check.Result{}
	}
	if _, ok := workload.Detail[*likewisev1.VideoNotActive](err); ok {
		return check.VideoShut, check.Result{}
	}
	return outcome(workload.OutcomeOf(err)), check.Result{}
}

// wire returns a reaction as the API has it.
func wire(r storage.Reaction) likewisev1.Reaction {
	switch r {
	case storage.Like:
		return likewisev1.Reaction_LIKE
	case storage.Dislike:
		return likewisev1.Reaction_DISLIKE
	default:
		return likewisev1.Reaction_NONE
	}
}
