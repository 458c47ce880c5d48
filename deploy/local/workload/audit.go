package workload

import (
	"context"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	likewisev1 "likewise/proto/likewise/v1"
)

const (
	// auditors is how many reads of an audit run at once.
	auditors = 64
	// auditPatience bounds how long one read of an audit is repeated.
	auditPatience = 15 * time.Second
)

// FinalStates reads each key strongly, from the regions in turn. Call it when
// no operation can take effect any more; see [Lost].
func (t *Traffic) FinalStates(ctx context.Context, keys []Key) (map[Key]State, error) {
	final := make(map[Key]State, len(keys))
	var mu sync.Mutex
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(auditors)
	for i, key := range keys {
		g.Go(func() error {
			state, err := t.finalState(ctx, t.regions[i%len(t.regions)], key)
			mu.Lock()
			defer mu.Unlock()
			final[key] = state
			return err
		})
	}
	return final, g.Wait()
}

func (t *Traffic) finalState(ctx context.Context, d *doors, key Key) (State, error) {
	var state State
	err := persist(ctx, func(ctx context.Context) error {
		call, err := d.tokens.attach(ctx, key.User)
		if err != nil {
			return err
		}
		reply, err := d.at(d.next()).client.GetReaction(call, &likewisev1.GetReactionRequest{VideoId: key.Video})
		state = State{Reaction: reply.GetReaction(), Version: reply.GetVersion()}
		return err
	})
	if err != nil {
		return State{}, fmt.Errorf("reading %s of %s in %s: %w", key.Video, key.User, d.region, err)
	}
	return state, nil
}

// persist repeats a read until it succeeds or auditPatience is over.
func persist(ctx context.Context, read func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, auditPatience)
	defer cancel()
	for {
		err := read(ctx)
		if err == nil {
			return nil
		}
		pause(ctx, defaultPause)
		if ctx.Err() != nil {
			return err
		}
	}
}
