package lab

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"time"

	"connectrpc.com/connect"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/workload"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage"
)

const (
	// videoPrefix separates the page's videos from the videos of the demo's traffic.
	videoPrefix = "lab-"
	// nodeTimeout bounds a call to a node. In this time, the node can try two other nodes that do not reply.
	nodeTimeout = 4 * time.Second
)

var validID = regexp.MustCompile(`^[A-Za-z0-9-]{1,64}$`)

// click is one request of a user's device.
type click struct {
	User, Reaction string
	// Key is the idempotency key.
	Key string
}

func (c click) validate(video string) error {
	if videoPrefix+video == RepairVideo {
		return fmt.Errorf("%w: this video belongs to the Repair panel", errInvalid)
	}
	if likewisev1.Reaction_value[c.Reaction] == 0 ||
		!validID.MatchString(video) || !validID.MatchString(c.User) || !validID.MatchString(c.Key) {
		return fmt.Errorf("%w: want a reaction, and a video, user and key that match %s", errInvalid, validID)
	}
	return nil
}

// set calls SetReaction. It also returns the response's headers, even with an error.
func (l *lab) set(
	ctx context.Context, node *cluster.Node, video storage.VideoID, c click,
) (*likewisev1.SetReactionResponse, http.Header, error) {
	token, err := l.Token(c.User)
	if err != nil {
		return nil, nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
	defer cancel()

	ctx, call := connect.NewClientContext(ctx)
	call.RequestHeader().Set("Authorization", "Bearer "+token)

	reply, err := workload.Dial(l.Client, node.Addr()).SetReaction(ctx, &likewisev1.SetReactionRequest{
		VideoId: string(video), Reaction: likewisev1.Reaction(likewisev1.Reaction_value[c.Reaction]), IdempotencyKey: c.Key,
	})
	if connectErr, ok := errors.AsType[*connect.Error](err); ok {
		return nil, connectErr.Meta(), err
	}
	return reply, call.ResponseHeader(), err
}

func (l *lab) nodesOf(region string) []*cluster.Node {
	return slices.DeleteFunc(slices.Clone(l.Nodes), func(n *cluster.Node) bool { return n.Region() != region })
}

// entryNodes returns the first node of each region, starting with the given region.
func (l *lab) entryNodes(region string) (nodes []*cluster.Node, err error) {
	first := slices.Index(l.Regions, region)
	if first < 0 {
		return nil, fmt.Errorf("%w: want one of the regions %v", errInvalid, l.Regions)
	}

	for _, name := range slices.Concat(l.Regions[first:], l.Regions[:first]) {
		nodes = append(nodes, l.nodesOf(name)[0])
	}
	return nodes, nil
}

// writingNodes returns at least one node. It leaves out nodes that cannot write during the current fault.
func (l *lab) writingNodes() []*cluster.Node {
	switch f := l.fault.Load(); {
	case f == nil || len(l.Regions) == 1:
		return l.Nodes
	case f.Kind == isolated && f.Region == l.Primary:
		return l.nodesOf(l.Primary)
	default:
		return slices.DeleteFunc(slices.Clone(l.Nodes), func(n *cluster.Node) bool { return n.Region() == f.Region })
	}
}

// millis returns the milliseconds since 1970, which JavaScript uses for times.
func millis(t time.Time) float64 { return float64(t.UnixMicro()) / 1000 }
