package bench

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions"
	"likewise/regions/auth"
	"likewise/routing"
	"likewise/storage"
	"likewise/storage/naive"
)

// Design is what stands behind a front door in place of a node's own.
type Design string

// The designs.
const (
	Blind     Design = "blind"
	SingleRow Design = "single-row"
	Sharded   Design = "sharded"
	ByHand    Design = "by-hand"
	Empty     Design = "echo"
)

// shardedRows is in how many rows a video is counted by Sharded.
const shardedRows = 64

// ServeConfig says what to serve.
type ServeConfig struct {
	Design      Design
	DatabaseURL string
	Connections int
	Secret      []byte // of bearer tokens
	Log         *zap.Logger
}

// listening begins the line that says where a design is served.
const listening = "listening at "

// Serve serves a design behind the front door of a node until ctx ends, and says on
// out where.
func Serve(ctx context.Context, cfg ServeConfig, out io.Writer) error {
	deps, stop, err := cfg.deps(ctx)
	if err != nil {
		return fmt.Errorf("serving %s: %w", cfg.Design, err)
	}
	defer stop()
	deps.Log = cfg.Log
	deps.Registerer = prometheus.NewRegistry()
	if deps.Routes, err = alone(); err != nil {
		return err
	}
	server, err := regions.New(regions.Config{
		Node: string(cfg.Design), Region: helperRegion, Listen: "127.0.0.1:0", Auth: auth.Config{Secret: cfg.Secret},
	}, deps)
	if err != nil {
		return err
	}
	if err := server.Open(); err != nil {
		server.Close()
		return err
	}
	fmt.Fprintln(out, listening+server.PublicAddr())
	return server.Run(ctx)
}

// deps are what the front door works with, and what ends it.
func (c ServeConfig) deps(ctx context.Context) (deps regions.Deps, stop func(), err error) {
	store := naive.StoreConfig{URL: c.DatabaseURL, Connections: c.Connections}
	switch c.Design {
	case Blind:
		s, err := naive.OpenBlind(ctx, store)
		if err != nil {
			return deps, nil, err
		}
		return regions.Deps{Store: s, Clock: s.Clock()}, s.Close, nil
	case SingleRow, Sharded:
		rows := 1
		if c.Design == Sharded {
			rows = shardedRows
		}
		s, err := naive.OpenRows(ctx, store, rows)
		if err != nil {
			return deps, nil, err
		}
		return regions.Deps{Store: s, Clock: s.Clock()}, s.Close, nil
	case ByHand:
		s, err := naive.OpenMinimal(ctx, store)
		if err != nil {
			return deps, nil, err
		}
		return regions.Deps{Store: s, Clock: s.Clock()}, s.Close, nil
	case Empty:
		return regions.Deps{Store: nowhere{}, Clock: new(storage.Clock), Service: empty{}}, func() {}, nil
	default:
		return deps, nil, fmt.Errorf("there is no design %q", c.Design)
	}
}

const helperRegion routing.Region = "eu"

// fixed is a map that does not change.
type fixed struct{ latest *routing.Map }

func (f fixed) Map() *routing.Map { return f.latest }

// alone is the map of a node that is home of every slot.
func alone() (fixed, error) {
	topology, err := routing.NewTopology(1, routing.Contiguous([]routing.Region{helperRegion}))
	if err != nil {
		return fixed{}, err
	}
	return fixed{routing.SingleNode(topology, routing.Node{Name: "alone", Region: helperRegion})}, nil
}

// empty answers nothing at once. What is not measured it does not answer.
type empty struct {
	likewisev1connect.UnimplementedReactionServiceHandler
}

func (empty) SetReaction(context.Context, *likewisev1.SetReactionRequest) (*likewisev1.SetReactionResponse, error) {
	return &likewisev1.SetReactionResponse{}, nil
}

func (empty) GetCounts(context.Context, *likewisev1.GetCountsRequest) (*likewisev1.GetCountsResponse, error) {
	return &likewisev1.GetCountsResponse{}, nil
}

// nowhere is the store of a service that needs none.
type nowhere struct{}

var errNowhere = errors.New("this front door has no database behind it")

func (nowhere) Set(context.Context, storage.Set) (storage.Result, error) {
	return storage.Result{}, errNowhere
}

func (nowhere) GetMany(context.Context, storage.UserID, []storage.Key) ([]storage.VideoReaction, error) {
	return nil, errNowhere
}

func (nowhere) CountShards(context.Context, storage.Source, storage.VideoID) (storage.CountShards, error) {
	return storage.CountShards{}, errNowhere
}

func (nowhere) CountShardsOf(context.Context, storage.Source, []storage.VideoID) ([]storage.CountShards, error) {
	return nil, errNowhere
}

func (nowhere) SetVideoState(context.Context, storage.VideoID, storage.VideoState) (storage.VideoChange, error) {
	return storage.VideoChange{}, errNowhere
}

func (nowhere) Identity() string { return "" }
