package history_test

import (
	"context"
	"net/http"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"likewise/deploy/local/workload"
	"likewise/e2e/check"
	"likewise/e2e/check/history"
	"likewise/storage"
)

func TestAnOperationHoldsWhatWasTold(t *testing.T) {
	t.Parallel()
	s := newService(truth)
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	door := workload.Dial(client, s.serve(t)[0].Addrs[0])
	ctx, cancel := context.WithTimeout(workload.WithToken(t.Context(), "alice"), time.Minute)
	defer cancel()
	key := check.Key{Video: "v", User: "alice"}
	one, none := int64(1), int64(0)
	s.shut["shut"] = true
	for _, step := range []struct {
		name    string
		asked   check.Op
		outcome check.Outcome
		result  check.Result
		code    connect.Code
	}{
		{name: "nothing yet", asked: check.Op{Kind: check.Get, Key: key}},
		{
			name: "a like", asked: check.Op{Key: key, Desired: storage.Like, IdempotencyKey: "k"},
			result: check.Result{Reaction: storage.Like, Version: 1, Changed: true},
		},
		{
			name: "another request under its key", asked: check.Op{Key: key, Desired: storage.Dislike, IdempotencyKey: "k"},
			outcome: check.KeyReused, code: connect.CodeAlreadyExists,
		},
		{
			name: "a condition that does not hold", asked: check.Op{Key: key, Desired: storage.Dislike, Expected: &none},
			outcome: check.Refused, result: check.Result{Reaction: storage.Like, Version: 1}, code: connect.CodeFailedPrecondition,
		},
		{
			name: "one that does", asked: check.Op{Key: key, Desired: storage.Dislike, Expected: &one},
			result: check.Result{Previous: storage.Like, Reaction: storage.Dislike, Version: 2, Changed: true},
		},
		{name: "what came of it", asked: check.Op{Kind: check.Get, Key: key}, result: check.Result{Reaction: storage.Dislike, Version: 2}},
		{
			name: "a video that takes none", asked: check.Op{Key: check.Key{Video: "shut", User: "alice"}, Desired: storage.Like},
			outcome: check.VideoShut, code: connect.CodeFailedPrecondition,
		},
	} {
		began := time.Now()
		op, err := history.Ask(ctx, door, began, step.asked)
		want := step.asked
		want.Outcome, want.Result, want.Call, want.Return = step.outcome, step.result, op.Call, op.Return
		require.Equal(t, want, op, step.name)
		require.LessOrEqual(t, op.Call, op.Return, step.name)
		require.LessOrEqual(t, op.Return, time.Since(began), step.name)
		if step.code == 0 {
			require.NoError(t, err, step.name)
		} else {
			require.Equal(t, step.code, connect.CodeOf(err), step.name)
		}
	}

	cancel()
	op, err := history.Ask(ctx, door, time.Now(), check.Op{Key: key, Desired: storage.Like})
	require.Equal(t, connect.CodeCanceled, connect.CodeOf(err))
	require.Equal(t, check.Unknown, op.Outcome, "nobody waited for the answer")
}
