package bench

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"likewise/cmd/likewise/internal/bench/bulk"
	"likewise/cmd/likewise/internal/load"
)

// What bounds what: the database sleeps in every transaction, and one worker has one
// transaction in flight, so a node commits about smallBatch / (Slow + what a
// transaction takes anyway) sets a second, some 1,100. Three times that is a small part
// of what the load generator and the node's front door can do on two processors; both
// costs are in the result, and "unsent" says whether a call had to wait for a client.
const (
	// smallBatch bounds what a transaction carries.
	smallBatch = 64
	// peakClients keep every transaction full, one in flight and one that gathers, and
	// nobody waits for a third: so nobody is refused.
	peakClients = 2 * smallBatch
	// overloadedBy is how many times the peak comes.
	overloadedBy = 3
)

// overload measures what is left of a slow database's peak when three times as much
// is asked for, and what becomes of the rest.
func overload(ctx context.Context, r *run) (Result, error) {
	at, err := r.nodes(ctx, "--commit-workers", "1", "--commit-batch", strconv.Itoa(smallBatch))
	if err != nil {
		return Result{}, err
	}
	_, err = inDatabase(ctx, r.url, func(db *bulk.DB) (struct{}, error) { return struct{}{}, db.DelayWrites(ctx, r.cfg.Slow) })
	if err != nil {
		return Result{}, err
	}
	videos := videoNames(1)
	p, err := r.people(r.cfg.Users, videos, onlyVideo)
	if err != nil {
		return Result{}, err
	}
	c := r.crowd(ctx, at, p, r.cfg.Clients, r.cfg.Deadline)
	result, err := r.overloaded(ctx, at, c)
	if err != nil {
		return Result{}, err
	}
	result.Clients, result.Nodes, result.Videos = r.cfg.Clients, len(at.doors), 1
	if err := r.checkShown(ctx, &result, at, videos); err != nil {
		return Result{}, err
	}
	return result, r.checkStored(ctx, r.url, &result, c.expected())
}

func (r *run) overloaded(ctx context.Context, at target, c *crowd) (Result, error) {
	best, err := r.peak(ctx, c)
	if err != nil {
		return Result{}, err
	}
	j := r.job("overload", at.pids, c.set)
	j.rate = cmp.Or(j.rate, overloadedBy*best.PerSecond())
	m, err := r.measure(ctx, j)
	if err != nil {
		return Result{}, err
	}
	result := m.pickChanges(Overload)
	result.Rate = rounded(j.rate)
	result.Ratios = map[string]float64{"goodput_to_peak": ratio(m.PerSecond(), best.PerSecond())}
	result.Figures = map[string]float64{
		"peak_per_second":   rounded(best.PerSecond()),
		"accepted_p99_ms":   result.P99,
		"refused_p50_ms":    milliseconds(m.RefusedLatency.P50),
		"refused_p99_ms":    milliseconds(m.RefusedLatency.P99),
		"late":              float64(m.late),
		"unsent":            float64(m.Unsent),
		"peak_p99_ms":       milliseconds(best.Latency.P99),
		"peak_refused":      float64(best.Refused),
		"refused_a_second":  rounded(float64(m.Refused) / m.Took.Seconds()),
		"slowed_by_ms":      milliseconds(r.cfg.Slow),
		"caller_timeout_ms": milliseconds(r.cfg.Deadline),
	}
	return result, nil
}

// peak measures what closed loops reach that keep the node busy. They go on from the
// warm-up without a pause: when all begin at once, the first transaction has room for
// few of them, and some are refused.
func (r *run) peak(ctx context.Context, c *crowd) (load.Result, error) {
	cfg := r.load(job{clients: min(peakClients, r.cfg.Clients)}, "overload, the peak", r.cfg.Duration, c.set)
	cfg.WarmUp = max(r.cfg.WarmUp, 0)
	best, err := load.Run(ctx, cfg)
	if err != nil {
		return load.Result{}, fmt.Errorf("measuring the peak: %w", err)
	}
	return best, nil
}
