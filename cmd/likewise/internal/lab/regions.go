package lab

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"connectrpc.com/connect"

	"likewise/cmd/likewise/internal/cli"
	"likewise/regions"
	"likewise/storage"
)

// The kinds of fault.
const (
	isolated = "isolated"
	paused   = "paused"
	killed   = "killed"
)

// fault affects all nodes of a region. The Lab has at most one fault at a time.
type fault struct {
	Region string `json:"region"`
	Kind   string `json:"kind"`
}

// setFault ends the current fault, then starts f unless f is empty.
func (l *lab) setFault(ctx context.Context, f fault) (_ struct{}, err error) {
	if f != (fault{}) && (!slices.Contains(l.Regions, f.Region) || !slices.Contains([]string{isolated, paused, killed}, f.Kind)) {
		return struct{}{}, fmt.Errorf("%w: want one of the regions %v, and isolated, paused or killed", errInvalid, l.Regions)
	}

	l.faultMu.Lock()
	defer l.faultMu.Unlock()

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout) // closing the page must not interrupt the change
	defer cancel()

	if err = l.endFault(ctx); err == nil && f != (fault{}) {
		err = l.startFault(ctx, f)
	}
	return struct{}{}, err
}

func (l *lab) startFault(ctx context.Context, f fault) error {
	l.Restarts.Lock()
	l.fault.Store(&f)

	switch f.Kind {
	case isolated:
		return l.Isolate(ctx, f.Region)
	case paused:
		return l.signal(f.Region, syscall.SIGSTOP)
	default:
		for _, node := range l.nodesOf(f.Region) {
			node.Kill()
		}
		return nil
	}
}

// endFault keeps the fault after an error, so that the next call tries again.
func (l *lab) endFault(ctx context.Context) (err error) {
	switch f := l.fault.Load(); {
	case f == nil:
		return nil
	case f.Kind == isolated:
		err = l.Reconnect(ctx, f.Region)
	default:
		err = l.signal(f.Region, syscall.SIGCONT)
	}
	if err != nil {
		return err
	}

	l.fault.Store(nil)
	l.Restarts.Unlock() // the demo then restarts killed nodes
	return nil
}

func (l *lab) signal(region string, signal os.Signal) error {
	for _, node := range l.nodesOf(region) {
		if err := node.Signal(signal); err != nil && !errors.Is(err, os.ErrProcessDone) {
			return err
		}
	}
	return nil
}

type routes struct {
	Fault *fault `json:"fault"`
	// Node is the node that was asked. Slots names the node to which it sends each slot's writes.
	// Both are empty if no node replied.
	Node  string   `json:"node"`
	Slots []string `json:"slots"`
}

// routes reads the routes of a region's first node. If that node is down, it asks the next region.
func (l *lab) routes(ctx context.Context, req struct{ Region string }) (routes, error) {
	nodes, err := l.entryNodes(req.Region)
	if err != nil {
		return routes{}, err
	}

	for _, node := range nodes {
		if slots, err := l.readRoutes(ctx, node.OpsAddr()); err == nil {
			return routes{l.fault.Load(), node.Name(), slots}, nil
		}
	}
	return routes{Fault: l.fault.Load()}, nil
}

func (l *lab) readRoutes(ctx context.Context, addr string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/debug/routes", http.NoBody)
	if err != nil {
		return nil, err
	}

	resp, err := l.Client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()

	var reply routes
	err = json.NewDecoder(resp.Body).Decode(&reply)
	return reply.Slots, err
}

type reactRequest struct {
	click
	Region, Video string
	// Failover repeats a failed call in the other regions.
	Failover bool
}

type reactReply struct {
	Slot  storage.Slot `json:"slot"`
	Calls []call       `json:"calls"`
	// CommittedAt is 0 if no node confirmed the write.
	CommittedAt float64 `json:"committedAt"`
	// Counts, if present, include the write.
	Counts *counts `json:"counts"`
}

// call is a user's call to a node. Hops lists the nodes at which the called node tried the write.
// All processes of the demo share one clock, so their times can be compared.
type call struct {
	regions.Hop
	Hops []regions.Hop `json:"hops"`
}

// react sends one click from a region, and reports its path.
func (l *lab) react(ctx context.Context, req reactRequest) (reactReply, error) {
	nodes, err := l.entryNodes(req.Region)
	if err := errors.Join(err, req.validate(req.Video)); err != nil {
		return reactReply{}, err
	}

	video := storage.VideoID(videoPrefix + req.Video)
	reply := reactReply{Slot: cli.SlotOf(video, req.User)}
	for _, node := range nodes {
		start := time.Now()
		result, header, err := l.set(ctx, node, video, req.click)

		c := call{Hop: regions.Hop{Node: node.Name(), Start: start.UnixMicro(), End: time.Now().UnixMicro(), Failure: failureOf(err)}}
		if err := json.Unmarshal([]byte("["+strings.Join(header.Values(regions.HopHeader), ",")+"]"), &c.Hops); err != nil {
			return reactReply{}, err
		}
		reply.Calls = append(reply.Calls, c)

		if err == nil {
			reply.CommittedAt = millis(result.GetCommittedAt().AsTime())
			reply.Counts = countsOf(result.GetCounts())
		}
		if err == nil || !req.Failover {
			break
		}
	}

	return reply, nil
}

func failureOf(err error) string {
	switch {
	case err == nil:
		return ""
	case errors.Is(err, syscall.ECONNREFUSED):
		return "unreachable"
	case connect.IsWireError(err):
		return "error"
	default:
		return "no reply"
	}
}
