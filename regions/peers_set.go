package regions

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"

	peerv1 "likewise/proto/likewise/peer/v1"
	"likewise/proto/likewise/peer/v1/peerv1connect"
	"likewise/regions/internal/rpc"
	"likewise/storage"
)

const (
	// maxSets is how many writes one call carries; the proto says the same.
	maxSets = 256
	// maxAnswers is how many answers one message carries, so that it stays below
	// maxPeerMessage: the largest has some hundred bytes.
	maxAnswers = 64
)

var errBadSets = &rpc.NothingChangedError{Cause: &rpc.InvalidError{Field: "sets", Message: fmt.Sprintf("must hold 1 to %d", maxSets)}}

// SetMany commits for callers of another node, at this node, and answers each write
// as it is settled. It returns when all are, whoever is there to hear of it.
func (s *peerService) SetMany(ctx context.Context, req *peerv1.SetManyRequest, to *connect.ServerStream[peerv1.SetManyResponse]) error {
	arrived := time.Now()
	if err := s.admit(req); err != nil {
		return err
	}
	if n := len(req.GetSets()); n < 1 || n > maxSets {
		return errBadSets
	}
	// Each write has its own client's deadline. The forwarding node reports a missed one.
	ctx, cancel := context.WithCancel(rpc.WithShortDeadline(ctx))
	defer cancel()
	settled := &settledSets{some: make(chan struct{}, 1)}
	settle := func(i int, item *peerv1.SetItem) {
		result, err := s.set(ctx, arrived, item)
		settled.add(settledSet{index: i, result: result, err: err})
	}
	if sets := req.GetSets(); len(sets) == 1 {
		settle(0, sets[0]) // a lone write changes no goroutine
	} else {
		for i, item := range sets {
			go settle(i, item)
		}
	}
	ends := s.observer.ItemErrors(peerv1connect.PeerServiceSetManyProcedure)
	defer ends.Report()
	var gone error
	for left := len(req.GetSets()); left > 0; {
		sets := settled.take(maxAnswers)
		if left -= len(sets); left == 0 {
			holdBack(ctx)
		}
		if err := to.Send(answersToPeer(ctx, ends, sets)); err != nil {
			gone = fmt.Errorf("%w: send answers: %w", context.Canceled, err)
			cancel() // what is not committed need not be
		}
	}
	return gone
}

// set commits one write of a call that came at a time. It has its caller's time,
// and the call's.
func (s *peerService) set(ctx context.Context, arrived time.Time, item *peerv1.SetItem) (result storage.Result, err error) {
	defer func() {
		if errors.Is(err, rpc.ErrPanic) {
			s.observer.CountPanic()
		}
	}()
	defer rpc.Recover(&err)
	set, err := setFromPeer(item)
	if err != nil {
		return storage.Result{}, &rpc.NothingChangedError{Cause: err}
	}
	patience := time.Duration(item.GetTimeoutMicros()) * time.Microsecond
	ctx, cancel := context.WithDeadlineCause(ctx, arrived.Add(rpc.TimeToServe(patience, s.longest)), rpc.ErrTimeout)
	defer cancel()
	result, err = s.store.Set(ctx, set)
	if err != nil {
		return storage.Result{}, s.passOn(err)
	}
	s.counts.ApplyWrite(set.Video, result)
	return result, nil
}

// passOn says of an error that surely changed nothing, and that only concerns
// this node, what makes the caller try another.
func (s *peerService) passOn(err error) error {
	switch {
	case errors.Is(err, storage.ErrClosing):
		return rpc.ErrDraining
	case errors.Is(err, storage.ErrStaleMap):
		return &rpc.StaleMapError{Epoch: s.routes.Map().Topology().Epoch}
	case errors.Is(err, storage.ErrOutcomeUnknown):
		return err
	default:
		return &rpc.NothingChangedError{Cause: err}
	}
}

// settledSet is what became of one write of a call.
type settledSet struct {
	index  int
	result storage.Result
	err    error
}

// settledSets gathers what is settled until it is taken: the writes of one commit
// are answered in few messages. It is safe for concurrent use.
type settledSets struct {
	some chan struct{} // holds one while there are some

	mu   sync.Mutex
	sets []settledSet // guarded by mu
}

func (s *settledSets) add(set settledSet) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sets = append(s.sets, set)
	if len(s.sets) == 1 {
		s.some <- struct{}{} // there is room: there were none
	}
}

// take waits for some, and returns up to limit. A single goroutine calls it.
func (s *settledSets) take(limit int) []settledSet {
	<-s.some
	runtime.Gosched() // whoever else was woken by the same commit adds to them first
	s.mu.Lock()
	defer s.mu.Unlock()
	n := min(len(s.sets), limit)
	taken, rest := s.sets[:n], s.sets[n:]
	s.sets = slices.Clone(rest)
	if len(rest) > 0 {
		s.some <- struct{}{}
	}
	return taken
}

func answersToPeer(ctx context.Context, ends *rpc.ItemErrors, sets []settledSet) *peerv1.SetManyResponse {
	answers := make([]*peerv1.SetAnswer, len(sets))
	for i, set := range sets {
		answers[i] = &peerv1.SetAnswer{Index: int32(set.index)} //nolint:gosec // below maxSets
		if failed := ends.Add(ctx, set.err); failed != nil {
			answers[i].Outcome = &peerv1.SetAnswer_Error{Error: failed}
			continue
		}
		answers[i].Outcome = &peerv1.SetAnswer_Result{Result: resultToPeer(set.result)}
	}
	return &peerv1.SetManyResponse{Answers: answers}
}

// lastWrite is a ResponseWriter whose last message waits for the end of the call,
// so that both leave at once: each write costs both nodes some system calls. It
// belongs to the goroutine that serves the call.
type lastWrite struct {
	http.ResponseWriter

	comes bool // the next message is the last
}

type lastWriteKey struct{}

// withLastWrite lets calls of handler hold back their last message.
func withLastWrite(handler http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		last := &lastWrite{ResponseWriter: w}
		handler.ServeHTTP(last, r.WithContext(context.WithValue(r.Context(), lastWriteKey{}, last)))
	})
}

// holdBack is called before the last message of a call, which then must end.
func holdBack(ctx context.Context) {
	if last, ok := ctx.Value(lastWriteKey{}).(*lastWrite); ok {
		last.comes = true
	}
}

// Flush sends what was written, unless more comes at once.
func (w *lastWrite) Flush() {
	if !w.comes {
		_ = http.NewResponseController(w.ResponseWriter).Flush() // a caller who has gone is noticed later
	}
}

// Unwrap returns the writer of net/http.
func (w *lastWrite) Unwrap() http.ResponseWriter { return w.ResponseWriter }
