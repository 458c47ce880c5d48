package bench

import (
	"context"

	"likewise/storage/schema"
	"likewise/storage/sqlstore"
)

// handConnections are more than a lone caller needs.
const handConnections = 2

// cold measures one lone change at a time, against the same two round trips written
// by hand behind the same front door, in turn.
func cold(ctx context.Context, r *run) (Result, error) {
	videos := videoNames(1)
	p, err := r.people(r.cfg.Users, videos, onlyVideo)
	if err != nil {
		return Result{}, err
	}
	at, err := r.nodes(ctx)
	if err != nil {
		return Result{}, err
	}
	node := r.crowd(ctx, at, p, r.cfg.Clients, 0)
	url, hand, beside, err := r.byHand(ctx, p)
	if err != nil {
		return Result{}, err
	}
	ours, theirs, err := r.alternate(ctx, r.job("cold", at.pids, node.set), r.job("by hand", beside.pids, hand.set))
	if err != nil {
		return Result{}, err
	}
	result, other := ours.pickChanges(Cold), theirs.pickChanges(Cold)
	other.Name = string(ByHand)
	result.Clients, result.Rate, result.Nodes = r.cfg.Clients, r.cfg.Rate, len(at.doors)
	result.Ratios = map[string]float64{
		"set_to_by_hand": ratio(result.P50, other.P50), "set_to_by_hand_mean": ratio(other.ChangesPerSecond, result.ChangesPerSecond),
	}
	if err := r.checkStored(ctx, url, &other, hand.expected()); err != nil {
		return Result{}, err
	}
	result.Compared = []Result{other}
	if err := r.checkShown(ctx, &result, at, videos); err != nil {
		return Result{}, err
	}
	return result, r.checkStored(ctx, r.url, &result, node.expected())
}

// byHand starts the design of that name on a database of its own, with callers.
func (r *run) byHand(ctx context.Context, p *people) (url string, c *crowd, at *helper, err error) {
	if url, err = r.database(ctx, "hand"); err != nil {
		return "", nil, nil, err
	}
	store, err := sqlstore.Open(ctx, sqlstore.Config{URL: url})
	if err != nil {
		return "", nil, nil, err
	}
	defer store.Close()
	if err := store.Migrate(ctx, schema.Spec{Homes: homes(r.cfg.Regions[0])}); err != nil {
		return "", nil, nil, err
	}
	if at, err = r.helper(ctx, ByHand, url, handConnections); err != nil {
		return "", nil, nil, err
	}
	return url, r.crowd(ctx, at.target, p, r.cfg.Clients, 0), at, nil
}

func (m measured) pickChanges(w Workload) Result {
	result := m.pick(w)
	result.ChangesPerSecond = rounded(m.PerSecond())
	return result
}
