package moderation

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/storage"
	"likewise/storage/sqldb"
)

const (
	maxNetworks = 20              // in the result of one step
	maxBursts   = 10              // of one network
	burstPause  = 5 * time.Minute // a longer time without a reaction ends a burst
)

// Network describes the reactions of the visitors whose ids have the same mark.
type Network struct {
	// UserPrefix is "visitor:MARK:".
	UserPrefix string
	Total      Activity
	// Bursts holds the largest runs of reactions, largest first. They separate an attack from the network's real visitors.
	Bursts []Activity
}

// Activity counts the reactions from Start (inclusive) to End (exclusive).
// Both times are whole seconds, so that a person or a browser can repeat them exactly.
type Activity struct {
	Reactions, Visitors int64
	Start, End          time.Time
}

type visitorReaction struct {
	User string
	Time time.Time
}

// Networks does one step of a walk over the visitors' current reactions. It returns the step's most active networks
// in the period from start to end. A zero end means no limit. from is empty for the first step.
// Pass next as from to the following step. next is empty after the last step.
//
// Each network belongs to one step. If a network alone exceeds a step, only some of its visitors are counted.
func (r *Ranker) Networks(ctx context.Context, start, end time.Time, from string) (networks []Network, next string, err error) {
	reactions, err := sqldb.Collect(ctx, r.store.DB.Snapshot, pgx.RowToStructByPos[visitorReaction], "moderation_list_visitors",
		max(from, storage.VisitorPrefix), highestID(storage.VisitorPrefix), r.stepReactions)
	if err != nil {
		return nil, "", err
	}

	byPrefix := map[string][]visitorReaction{}
	for _, reaction := range reactions {
		prefix, marked := networkPrefix(reaction.User)
		if marked && !reaction.Time.Before(start) && (end.IsZero() || reaction.Time.Before(end)) {
			byPrefix[prefix] = append(byPrefix[prefix], reaction)
		}
	}

	if len(reactions) == r.stepReactions {
		next, _ = networkPrefix(reactions[len(reactions)-1].User)
		if strings.HasPrefix(reactions[0].User, next) {
			next = highestID(next)
		} else {
			delete(byPrefix, next) // the next step reads this network from its beginning
		}
	}

	prefixes := slices.SortedFunc(maps.Keys(byPrefix), func(a, b string) int {
		return cmp.Or(len(byPrefix[b])-len(byPrefix[a]), cmp.Compare(a, b))
	})
	for _, prefix := range prefixes[:min(len(prefixes), maxNetworks)] {
		networks = append(networks, describeNetwork(prefix, byPrefix[prefix]))
	}
	return networks, next, nil
}

// networkPrefix returns "visitor:MARK:" for a visitor's id. An imported id may lack a mark, and is returned whole.
func networkPrefix(user string) (prefix string, marked bool) {
	_, random, marked := strings.Cut(strings.TrimPrefix(user, storage.VisitorPrefix), ":")
	return strings.TrimSuffix(user, random), marked
}

func describeNetwork(prefix string, reactions []visitorReaction) Network {
	slices.SortFunc(reactions, func(a, b visitorReaction) int { return a.Time.Compare(b.Time) })

	var bursts []Activity
	first := 0
	for i, reaction := range reactions {
		if i+1 == len(reactions) || reactions[i+1].Time.Sub(reaction.Time) > burstPause {
			bursts = append(bursts, activityOf(reactions[first:i+1]))
			first = i + 1
		}
	}

	slices.SortStableFunc(bursts, func(a, b Activity) int { return cmp.Compare(b.Reactions, a.Reactions) })
	return Network{UserPrefix: prefix, Total: activityOf(reactions), Bursts: bursts[:min(len(bursts), maxBursts)]}
}

// activityOf summarizes reactions that are ordered by time.
func activityOf(reactions []visitorReaction) Activity {
	visitors := map[string]bool{}
	for _, reaction := range reactions {
		visitors[reaction.User] = true
	}

	return Activity{
		Reactions: int64(len(reactions)),
		Visitors:  int64(len(visitors)),
		Start:     reactions[0].Time.Truncate(time.Second),
		End:       reactions[len(reactions)-1].Time.Truncate(time.Second).Add(time.Second),
	}
}
