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

// admit calls commit, and counts the write as in flight until commit returns. If the client already has w.limit writes
// in flight, admit returns a *storage.LimitError without calling commit.
func (w *waitingWrites) admit(ctx context.Context, client string, set storage.Set, commit SetFunc) (storage.Result, error) {
	if w.limit == 0 {
		return commit(ctx, set)
	}

	admitted := w.add(client, 1)
	if !admitted {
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
