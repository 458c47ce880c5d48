package limits

import (
	"context"
	"sync"

	"likewise/storage"
)

// waitingWrites counts and limits each user's writes in flight, so that one user cannot fill the node's write queue.
type waitingWrites struct {
	limit int

	mu     sync.Mutex
	byUser map[storage.UserID]int // guarded by mu
}

func newWaitingWrites(limit int) *waitingWrites {
	return &waitingWrites{limit: limit, byUser: map[storage.UserID]int{}}
}

// admit calls commit, unless the user already has the maximum number of writes in flight. In that case it
// returns a *storage.LimitError at once. A write counts as in flight until commit returns, even if commit
// returns early because ctx has ended.
func (w *waitingWrites) admit(ctx context.Context, set storage.Set, commit SetFunc) (storage.Result, error) {
	if w.limit == 0 {
		return commit(ctx, set)
	}
	if !w.add(set.User, 1) {
		return storage.Result{}, &storage.LimitError{Limit: storage.LimitWaitingWrites, RetryAfter: refusalDelay}
	}
	defer w.add(set.User, -1)
	return commit(ctx, set)
}

func (w *waitingWrites) add(user storage.UserID, n int) (ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch sum := w.byUser[user] + n; {
	case sum > w.limit:
		return false
	case sum == 0:
		delete(w.byUser, user)
	default:
		w.byUser[user] = sum
	}
	return true
}
