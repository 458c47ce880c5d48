package regions

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"likewise/regions/internal/rpc"
	"likewise/routing"
	"likewise/storage"
)

// reactions writes and reads reactions at this node.
type reactions interface {
	Set(context.Context, storage.Set) (storage.Result, error)
	Get(context.Context, storage.Slot, storage.VideoID, storage.UserID) (storage.State, error)
	GetMany(context.Context, storage.UserID, []storage.Key) ([]storage.VideoReaction, error)
}

// router sends a reaction to the node that should serve it: this one, or
// another by one hop. Nothing is forwarded twice: whoever gets a hop serves it,
// as any node can.
type router struct {
	node   string
	region routing.Region
	routes routes
	store  reactions
	peers  *peerClient // nil: this node runs alone
	health *peerHealth
	// silent reports whether this node's database is known not to answer.
	silent func() bool
	// reportHops is Config.ReportHops.
	reportHops bool
}

// verdict is what a hop's end means for the call.
type verdict uint8

const (
	served    verdict = iota
	refused           // an answer for the caller; nothing was applied
	elsewhere         // surely nothing happened; another node may serve
	unknown           // it may have been applied
)

func judge(err error) verdict {
	if err == nil {
		return served
	}
	if errors.Is(err, storage.ErrOutcomeUnknown) {
		return unknown
	}
	_, notSent := errors.AsType[*notSentError](err)
	_, staleMap := errors.AsType[*rpc.StaleMapError](err)
	if notSent || staleMap || errors.Is(err, rpc.ErrDraining) || errors.Is(err, rpc.ErrPeerTimeout) ||
		errors.Is(err, storage.ErrClosing) || errors.Is(err, storage.ErrStaleMap) {
		return elsewhere
	}
	// Among these is overload: to spread it would make it worse.
	return refused
}

// set applies a write at the first node of its route that takes it.
//
// A hop that surely did nothing is followed by the next at once. One that may
// have applied the write is followed by another only as mayRepeat allows, and
// from then on only success is a certain answer.
func (r *router) Set(ctx context.Context, set storage.Set) (storage.Result, error) {
	way := r.way(set.Video, set.User)
	var doubt, last error
	for node, ok := way.next(); ok && ctx.Err() == nil; node, ok = way.next() {
		result, err := r.setAt(ctx, node, way.topology(), set)
		switch judge(err) {
		case served:
			if doubt != nil { // the earlier attempt may have used the limits
				isNew := result.Changed && result.Previous == storage.None
				result.Used = storage.Usage{Reaction: isNew, Video: isNew, Key: true}
			}
			return result, nil
		case refused:
			if doubt != nil {
				return storage.Result{}, afterUnknown(err)
			}
			if !way.detour(node, err) {
				return storage.Result{}, err
			}
		case unknown:
			if !mayRepeat(set) {
				return storage.Result{}, err
			}
			doubt = err
		case elsewhere:
			way.learn(ctx, err)
		}
		last = err
	}
	if doubt != nil {
		return storage.Result{}, doubt
	}
	return storage.Result{}, &rpc.NothingChangedError{Cause: nobody(ctx, last)}
}

func (r *router) setAt(ctx context.Context, node routing.Node, by routing.Topology, set storage.Set) (_ storage.Result, err error) {
	if r.reportHops {
		defer func(start time.Time) { reportHop(ctx, node, start, err) }(time.Now())
	}
	if node.Name == r.node {
		result, err := r.store.Set(ctx, set)
		if err != nil && !errors.Is(err, storage.ErrOutcomeUnknown) {
			return storage.Result{}, &rpc.NothingChangedError{Cause: err}
		}
		return result, err
	}
	return r.peers.set(ctx, node, by, set)
}

// HopHeader is the response header of Config.ReportHops. Each value is a Hop in JSON.
const HopHeader = "Likewise-Hop"

// Hop is the attempt to commit a write at one node.
type Hop struct {
	Node string `json:"node"`
	// Start and End are Unix times in microseconds.
	Start int64 `json:"start"`
	End   int64 `json:"end"`
	// Failure is empty if the node committed the write.
	Failure string `json:"failure"`
}

func reportHop(ctx context.Context, node routing.Node, start time.Time, err error) {
	if c, ok := rpc.CallFrom(ctx); ok {
		failure := map[verdict]string{refused: "refused", elsewhere: "unreachable", unknown: "no reply"}[judge(err)]
		hop, _ := json.Marshal(Hop{node.Name, start.UnixMicro(), time.Now().UnixMicro(), failure}) // cannot fail
		c.Writer.Header().Add(HopHeader, string(hop))
	}
}

// serveRoutes lists, for each slot, the node that would get the next write from this node.
func (r *router) serveRoutes(w http.ResponseWriter, _ *http.Request) {
	var names [routing.Slots]string
	m := r.routes.Map()
	for slot := range names {
		node, _ := (&way{router: r, slot: routing.Slot(slot), m: m}).next() // the first call always finds a node
		names[slot] = node.Name
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]any{"slots": names}) // fails only if the client has gone
}

// get reads a reaction strongly, through a node of the serving region.
func (r *router) Get(ctx context.Context, video storage.VideoID, user storage.UserID) (storage.State, error) {
	way := r.way(video, user)
	return read(ctx, way,
		func() (storage.State, error) { return r.store.Get(ctx, rpc.SlotOf(video, user), video, user) },
		func(node routing.Node) (storage.State, error) {
			return r.peers.get(ctx, node, way.topology(), video, user)
		})
}

// read reads through a node of the serving region: this one if it is of that
// region. A read may be repeated at will; it ends with the first that knows.
func read[T any](ctx context.Context, w *way, here func() (T, error), there func(routing.Node) (T, error)) (T, error) {
	if w.m.Serving(w.slot) == w.router.region && !w.router.silent() {
		return here()
	}
	var last error
	for node, ok := w.next(); ok && ctx.Err() == nil; node, ok = w.next() {
		if node.Name == w.router.node {
			return here()
		}
		got, err := there(node)
		if err == nil || knows(err) {
			return got, err
		}
		w.learn(ctx, err)
		last = err
	}
	var none T
	return none, nobody(ctx, last)
}

// knows reports whether another node would say the same, or should not be asked:
// to spread overload would make it worse.
func knows(err error) bool {
	_, deleted := errors.AsType[*storage.VideoDeletedError](err)
	_, overloaded := errors.AsType[*storage.OverloadedError](err)
	return deleted || overloaded
}

var errNobody = errors.New("no node took the call")

// nobody is the end of a call that no node has begun.
func nobody(ctx context.Context, last error) error {
	if _, unavailable := errors.AsType[*storage.UnavailableError](last); unavailable {
		return last
	}
	if ctx.Err() != nil {
		return fmt.Errorf("no node took the call in time: %w", context.Cause(ctx))
	}
	return &storage.UnavailableError{RetryAfter: storage.RetryAfter, Cause: errors.Join(errNobody, last)}
}

// way is one call's way along the route of a slot.
type way struct {
	router    *router
	slot      routing.Slot
	m         *routing.Map
	tried     []string
	refreshed bool
	without   map[routing.Region]int // how many nodes of a region have no database
}

// A node whose database does not answer may be alone with that; so may its region.
// A call is passed on from two nodes of a region, and from four in all; and then to
// this node, if its database answers.
const (
	detoursOfARegion = 2
	detours          = 4
)

// detour reports whether another node may do what this one could not for want of
// a database. It is asked only where nothing was applied.
func (w *way) detour(node routing.Node, err error) bool {
	if _, unavailable := errors.AsType[*storage.UnavailableError](err); !unavailable {
		return false
	}
	if w.without == nil {
		w.without = make(map[routing.Region]int)
	}
	w.without[node.Region]++
	return !w.spent() || w.openHere()
}

// spent reports whether so many nodes were without a database that no other is asked.
func (w *way) spent() bool {
	sum := 0
	for _, n := range w.without {
		sum += n
	}
	return sum > detours
}

func (w *way) here() routing.Node {
	return routing.Node{Name: w.router.node, Region: w.router.region}
}

// openHere reports whether this node can be tried, with hope.
func (w *way) openHere() bool { return !w.wasTried(w.here()) && !w.router.silent() }

func (w *way) cutOff(region routing.Region) bool { return w.without[region] >= detoursOfARegion }

func (r *router) way(video storage.VideoID, user storage.UserID) *way {
	return r.wayBy(r.routes.Map(), video, user)
}

func (r *router) wayBy(m *routing.Map, video storage.VideoID, user storage.UserID) *way {
	return &way{router: r, slot: routing.SlotOf(string(video), string(user)), m: m}
}

func (w *way) topology() routing.Topology { return w.m.Topology() }

// next returns the first node of the route that was not tried and is not
// avoided. This node comes last if the route does not hold it, or if its database
// is silent: any node can commit any slot, and the database is the law.
func (w *way) next() (routing.Node, bool) {
	for _, node := range w.m.Route(w.slot) {
		if w.open(node) {
			return w.take(node)
		}
	}
	if self := w.here(); w.openHere() || !w.wasTried(self) && !w.cutOff(self.Region) {
		return w.take(self)
	}
	return routing.Node{}, false
}

func (w *way) open(node routing.Node) bool {
	if node.Name == w.router.node {
		return w.openHere()
	}
	if w.wasTried(node) || w.cutOff(node.Region) || w.spent() {
		return false
	}
	return w.router.peers != nil && !w.router.health.avoids(node)
}

func (w *way) wasTried(node routing.Node) bool { return slices.Contains(w.tried, node.Name) }

func (w *way) take(node routing.Node) (routing.Node, bool) {
	w.tried = append(w.tried, node.Name)
	return node, true
}

// refreshTimeout bounds how long a call waits for a newer topology before it
// goes on with the map it has.
const refreshTimeout = 500 * time.Millisecond

var errRefreshTimeout = fmt.Errorf("%w: reading the topology took too long", context.DeadlineExceeded)

// learn reads the topology, once, if a node has said that there is a newer one,
// and begins the route anew by it.
func (w *way) learn(ctx context.Context, err error) {
	stale, ok := errors.AsType[*rpc.StaleMapError](err)
	source, can := w.router.routes.(refresher)
	if !ok || !can || w.refreshed {
		return
	}
	w.refreshed = true
	ctx, cancel := context.WithTimeoutCause(ctx, refreshTimeout, errRefreshTimeout)
	defer cancel()
	if m, err := source.Refresh(ctx, stale.Epoch); err == nil {
		// The node that said so has done nothing, and may be the right one still.
		w.m, w.tried = m, w.tried[:len(w.tried)-1]
	}
}
