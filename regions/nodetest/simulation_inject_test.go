package nodetest

import (
	"context"
	"sync"
	"time"

	"likewise/deploy/local/workload"
	"likewise/regions/internal/testkit"
	"likewise/routing"
	"likewise/storage"
)

// faultDuration returns a random length for a fault. The length often exceeds one second, so that calls between nodes
// reach their timeout.
func faultDuration(r simRand) time.Duration {
	return r.between(50*time.Millisecond, 2500*time.Millisecond)
}

// injectNetworkFault disturbs the traffic of one node, and returns when the fault has ended.
func (s *simulation) injectNetworkFault(r simRand) {
	target := pick(r, s.nodes...).name
	others := s.otherHosts(target)
	others = pick(r, others[:1], others[1:2], others[:2], others) // one node, both nodes, or the clients too
	fault := pick(r, testkit.Refuse, testkit.Stall, testkit.BlackHole)
	setFault := pick(r, s.network.Partition, s.network.SetFault) // SetFault lets requests in, and affects the replies
	for _, other := range others {
		setFault(target, other, fault)
		defer setFault(target, other, testkit.Healthy) // all links heal when the function returns
		if fault == testkit.Refuse {
			s.network.Reset(target, other)
		}
	}
	time.Sleep(faultDuration(r))
}

// otherHosts returns the names of all simulated hosts except the named node: first the two other nodes, and then the
// host that all clients share.
func (s *simulation) otherHosts(name string) (others []string) {
	for _, n := range s.nodes {
		if n.name != name {
			others = append(others, n.name)
		}
	}
	return append(others, clientHost)
}

// restartNode drains or crashes one node, and starts it again.
func (s *simulation) restartNode(r simRand) {
	n := pick(r, s.nodes...)
	name, crash := n.name, r.percent(50)
	if crash { // the old Server still drains, but no other host can reach it
		for _, other := range s.otherHosts(name) {
			s.network.Partition(name, other, testkit.Refuse)
			s.network.Reset(name, other)
		}
	} else if r.percent(50) { // in the other half of the cases, the other nodes miss the announcement
		s.setState(n, routing.Leaving)
	}
	_ = n.stop() // a drain may time out during another fault
	time.Sleep(faultDuration(r))
	s.start(n)
	if crash {
		for _, other := range s.otherHosts(name) {
			s.network.Partition(name, other, testkit.Healthy)
		}
	}
}

// restoreEmptyBackup lets all nodes cache a like that no client has sent, and then restores a backup without that like.
// If a later count still includes the like, the checkers report a write that no client has sent.
func (s *simulation) restoreEmptyBackup(db *testkit.Database) {
	db.Set(storage.Set{Video: "cat", User: "lost", Desired: storage.Like})

	client := s.newClient(simClients)
	for _, stub := range client.stubs {
		client.readCounts(stub, time.Minute, workload.CountRead{Video: "cat"})
	}
	time.Sleep(2 * time.Second) // the polls reach the like

	db.Clear()
	s.countReads = nil
	for _, n := range s.nodes {
		n.store.Restored.Store(true)
	}
}

// injectStoreFault disturbs the stores of one to three nodes, and returns when the faults have ended.
func (s *simulation) injectStoreFault(r simRand) {
	for _, i := range r.Perm(len(s.nodes))[:1+r.IntN(len(s.nodes))] {
		s.nodes[i].store.setFault(pick(r, storeStalled, storeAmbiguous, storeDown, storeOverloaded, storeLagging, storeTrimmed, storeRepaired))
	}
	time.Sleep(faultDuration(r))
	for _, n := range s.nodes {
		n.store.setFault(storeHealthy)
	}
}

type storeFault int

const (
	storeHealthy    storeFault = iota
	storeStalled               // a write commits when the fault ends, even if its caller has given up
	storeAmbiguous             // a write reports an unknown outcome, and commits in half of the cases
	storeDown                  // each call to the primary fails without effect
	storeOverloaded            // admission control rejects each write
	storeLagging               // the follower falls three seconds behind
	storeTrimmed               // retention deletes each change before the node's poll reads it
	storeRepaired              // a poll reports each new count as a repair: it names the video, but returns no counter shard
)

// simStore adds random delays and a fault to a fake store.
type simStore struct {
	*testkit.Store

	mu         sync.Mutex
	random     simRand       // guarded by mu
	fault      storeFault    // guarded by mu
	faultBegan time.Time     // guarded by mu
	faultEnded chan struct{} // guarded by mu; closed when the current fault ends
}

func newSimStore(db *testkit.Database, r simRand) *simStore {
	s := &simStore{Store: testkit.NewStore(), random: r, faultEnded: make(chan struct{})}
	s.DB = db
	s.Clock.Observe(testkit.DatabaseTime())
	s.BeforeGet, s.BeforeCount, s.AfterCount = s.reachPrimary, s.reachPrimary, s.reachPrimary
	s.ProjectionLag = pick(r, 0, 0, 150*time.Millisecond) // a lag means asynchronous counting
	s.Follower = &testkit.Follower{
		Lag: r.between(time.Millisecond, time.Second), Heartbeat: 100 * time.Millisecond,
		BeforeCount: func(context.Context) error {
			s.reachFollower()
			return nil
		},
	}
	return s
}

func (s *simStore) setFault(fault storeFault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.faultEnded)
	s.fault, s.faultBegan, s.faultEnded = fault, time.Now(), make(chan struct{})
}

// outage returns how long the database has been down.
func (s *simStore) outage() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fault != storeDown {
		return 0
	}
	return time.Since(s.faultBegan)
}

// networkDelay sleeps for a random one-way delay between the node and the database. It returns the store's fault
// from before the sleep, and a channel that is closed when that fault ends.
func (s *simStore) networkDelay() (fault storeFault, ended <-chan struct{}) {
	s.mu.Lock()
	delay := s.random.between(10*time.Microsecond, pick(s.random, time.Millisecond, 10*time.Millisecond, 100*time.Millisecond))
	fault, ended = s.fault, s.faultEnded
	s.mu.Unlock()
	time.Sleep(delay)
	return fault, ended
}

func (s *simStore) coinFlip() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.random.percent(50)
}

var errSimUnavailable = &storage.UnavailableError{RetryAfter: storage.RetryAfter, Cause: testkit.ErrDatabaseDown}

// reachPrimary is a hook for reads. It adds a network delay, and fails while the database is down.
func (s *simStore) reachPrimary(context.Context) error {
	if fault, _ := s.networkDelay(); fault == storeDown {
		return errSimUnavailable
	}
	return nil
}

// reachFollower adds a network delay, and chooses the standby for one query. The follower's address leads to two
// standbys, one of which lags 700 ms more.
func (s *simStore) reachFollower() {
	var lag time.Duration
	if fault, _ := s.networkDelay(); fault == storeLagging {
		lag = 3 * time.Second
	} else if s.coinFlip() {
		lag = 700 * time.Millisecond
	}

	s.Follower.ExtraLag.Store(int64(lag))
}

// CountChanges polls a standby, with a random network delay before and after the snapshot.
func (s *simStore) CountChanges(ctx context.Context, since storage.Position, limit int) (storage.CountChanges, error) {
	s.reachFollower()
	changes, err := s.Store.CountChanges(ctx, since, limit)
	fault, _ := s.networkDelay()

	if fault == storeTrimmed && changes.Changes > 0 {
		changes.Complete = false
		changes.Shards = nil
	}
	if fault == storeRepaired {
		for _, shard := range changes.Shards {
			changes.Reload = append(changes.Reload, shard.Video)
		}
		changes.Shards = nil
	}

	return changes, err
}

// Set commits a write, with a random network delay before and after the commit. The store's current fault can reject
// the write, delay it, or hide its outcome.
func (s *simStore) Set(ctx context.Context, set storage.Set) (storage.Result, error) {
	switch fault, ended := s.networkDelay(); fault {
	case storeDown:
		return storage.Result{}, errSimUnavailable
	case storeOverloaded:
		return storage.Result{}, &storage.OverloadedError{RetryAfter: storage.RetryAfter}
	case storeAmbiguous:
		if s.coinFlip() {
			_, _ = s.Store.Set(ctx, set) // the connection breaks before the result arrives
		}
		return storage.Result{}, storage.ErrOutcomeUnknown
	case storeStalled:
		<-ended
	case storeHealthy, storeLagging, storeTrimmed, storeRepaired:
	}
	defer s.networkDelay()
	return s.Store.Set(ctx, set)
}
