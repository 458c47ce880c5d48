package lab

import (
	"context"
	"fmt"
	"time"

	"likewise/cmd/likewise/internal/cli"
	"likewise/deploy/local/workload"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage"
)

const (
	countsVideo    = videoPrefix + "cat"
	usersPerRegion = 3
	// earlierUsers react to countsVideo before the page opens, so that its count does not start at zero.
	earlierUsers = 640
)

type setup struct {
	Regions []region `json:"regions"`
	Primary string   `json:"primary"`
	// Homes has the home region of each slot.
	Homes storage.SlotRegions `json:"homes"`
}

type region struct {
	ID    string   `json:"id"`
	URL   string   `json:"url"`
	Nodes []string `json:"nodes"`
	Users []user   `json:"users"`
}

type user struct {
	Name     string `json:"name"`
	Reaction string `json:"reaction"`
}

// setup describes the demo to a page that has just loaded. setup calls no node, so it also works during a fault.
func (l *lab) setup(ctx context.Context, _ struct{}) (setup, error) {
	topology, err := l.Store.Schema.Topology(ctx)
	if err != nil {
		return setup{}, err
	}

	s := setup{Primary: l.Primary, Homes: topology.Regions}
	for i, id := range l.Regions {
		r := region{ID: id, URL: "http://" + l.nodesOf(id)[0].Addr()}
		for _, node := range l.nodesOf(id) {
			r.Nodes = append(r.Nodes, node.Name())
		}

		for k := range usersPerRegion {
			name := userName(i*usersPerRegion + k)
			state, err := l.Store.Get(ctx, cli.SlotOf(countsVideo, name), countsVideo, storage.UserID(name))
			if err != nil {
				return setup{}, err
			}
			r.Users = append(r.Users, user{name, state.Reaction.String()})
		}

		s.Regions = append(s.Regions, r)
	}

	return s, nil
}

func userName(i int) string {
	if names := []string{"Ada", "Ben", "Cho", "Dan", "Eva", "Fay", "Gil", "Hua", "Ivo"}; i < len(names) {
		return names[i]
	}
	return fmt.Sprint("User", i+1)
}

type counts struct {
	storage.Tally
	AsOf float64 `json:"asOf"`
	// Now lets the page compute ages without trusting the browser's clock.
	Now float64 `json:"now"`
}

func countsOf(c *likewisev1.Counts) *counts {
	if c == nil {
		return nil
	}
	return &counts{storage.Tally{Likes: c.GetLikes(), Dislikes: c.GetDislikes()}, millis(c.GetAsOf().AsTime()), millis(time.Now())}
}

// counts reads the counts that a region shows. The page polls, because WatchCounts
// sends no message when only the as-of changes.
func (l *lab) counts(ctx context.Context, req struct{ Region string }) (*counts, error) {
	nodes, err := l.entryNodes(req.Region)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
	defer cancel()

	reply, err := workload.Dial(l.Client, nodes[0].Addr()).GetCounts(ctx, &likewisev1.GetCountsRequest{VideoId: countsVideo})
	return countsOf(reply.GetCounts()), err
}
