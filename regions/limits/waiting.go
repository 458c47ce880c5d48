package limits

import (
	"context"
	"sync"

	"likewise/storage"
)

// waitingWrites counts and limits each client's writes in flight, so that one client cannot fill the node's write queue.
type waitingWrites struct {
	limit int

	mu       sync.Mutex
	byClient map[string]int // guarded by mu
}

func newWaitingWrites(limit int) *waitingWrites {
	return &waitingWrites{limit: limit, byClient: map[string]int{}}
}

// admit calls commit, unless the client already has the maximum number of writes in flight. In that case it
// returns a *storage.LimitError at once. A write counts as in flight until commit returns, even if commit
// returns early because ctx has ended.
func (w *waitingWrites) admit(ctx context.Context, client string, set storage.Set, commit SetFunc) (storage.Result, error) {
	if w.limit == 0 {
		return commit(ctx, set)
	}
	if !w.add(client, 1) {
		return storage.Result{}, &storage.LimitError{Limit: storage.LimitWaitingWrites, RetryAfter: refusalDelay}
	}
	defer w.add(client, -1)
	return commit(ctx, set)
}

func (w *waitingWrites) add(client string, n int) (ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch sum := w.byClient[client] + n; {
	case sum > w.limit:
		return false
	case sum == 0:
		delete(w.byClient, client)
	default:
		w.byClient[client] = sum
	}
	return true
}
