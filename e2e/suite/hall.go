package suite

import (
	"context"
	"errors"
	"slices"

	"likewise/deploy/local/workload"
	"likewise/e2e/check/stored"
	"likewise/e2e/world"
	"likewise/proto/likewise/v1/likewisev1connect"
)

// hall is a real world with what judges it.
type hall struct {
	world   *world.World
	journal *Journal
	folder  string
	before  map[string]int // the nodes' processes when clients were admitted
}

func (r *Runner) openWorld(ctx context.Context, setting Setting, dir string) (venue, error) {
	cfg := r.cfg.World
	cfg.Dir = dir
	if setting.Change != nil {
		setting.Change(&cfg)
	}
	// Short lifetimes make the sweepers delete during the scenarios.
	// Idempotency keys must outlive a scenario, because clients repeat any of its earlier requests.
	cfg.Env = append(slices.Clip(cfg.Env), "LIKEWISE_TOMBSTONE_LIFETIME=5s", "LIKEWISE_CHANGES_RETENTION=40s", "LIKEWISE_IDEMPOTENCY_LIFETIME=3m")
	w, err := world.Start(ctx, cfg)
	if err != nil {
		return nil, err
	}
	if err := stored.KeepDeletedChanges(ctx, w.DatabaseURL()); err != nil {
		return nil, errors.Join(err, w.Close(context.WithoutCancel(ctx)))
	}
	return &hall{world: w, journal: NewJournal(w.DatabaseURL()), folder: dir}, nil
}

func (h *hall) ready(ctx context.Context) error { return h.world.AwaitHealthy(ctx) }
func (h *hall) close(ctx context.Context) error { return h.world.Close(ctx) }
func (h *hall) dir() string                     { return h.folder }

func (h *hall) admit(s *Stage, change func(*workload.Config)) error {
	cfg := usualTraffic(s)
	cfg.Token, cfg.HTTPClient = h.world.Token, h.world.Clients
	for _, region := range h.world.Regions() {
		cfg.Regions = append(cfg.Regions, h.regionOf(region))
	}
	if change != nil {
		change(&cfg)
	}
	var err error
	if cfg.Mix.ToggledShare > 0 {
		if cfg.Mix.AdminToken, err = h.world.AdminToken(); err != nil {
			return err
		}
	}
	clients, err := workload.New(cfg)
	if err != nil {
		return err
	}
	h.before = h.lives()
	s.World, s.Traffic, s.clients, s.regions = h.world, clients, clients, h.world.Regions()
	return nil
}

// regionOf are the front doors of a region, under their nodes' names.
func (h *hall) regionOf(name string) workload.Region {
	region := workload.Region{Name: name}
	for _, n := range h.world.Nodes() {
		if n.Region() == name {
			region.Addrs, region.NodeNames = append(region.Addrs, n.Addr()), append(region.NodeNames, n.Name())
			region.OpsAddrs = append(region.OpsAddrs, n.OpsAddr())
		}
	}
	return region
}

func (h *hall) judge(ctx context.Context, s *Stage) (Verdict, error) {
	if err := stored.Settle(ctx, h.world.DatabaseURL()); err != nil {
		return Verdict{}, err
	}
	part, err := h.journal.Check(ctx, s.Run)
	if err != nil {
		return Verdict{}, err
	}
	told := s.clients.History()
	ops := append(told.Ops(), s.recorded()...)
	v, err := h.bench().Judge(ctx, s.withoutLostHistory(Evidence{
		Ops: ops, Answers: told.CountReads(), States: told.StateChanges(),
		Videos: part.Videos, Reborn: h.reborn(), Sweeps: true,
	}))
	v.Add(part.Violations...)
	return v, err
}

// bench is the judge of this world.
func (h *hall) bench() *Judge {
	doors := map[string]likewisev1connect.ReactionServiceClient{}
	for _, n := range h.world.Nodes() {
		doors[n.Name()] = workload.Dial(h.world.Clients(n.Region()), n.Addr())
	}
	return &Judge{Store: h.world.Store(), Doors: doors, Token: h.world.Token}
}

// lives are the processes of the nodes that run now.
func (h *hall) lives() map[string]int {
	lives := map[string]int{}
	for _, n := range h.world.Nodes() {
		lives[n.Name()] = n.Pid()
	}
	return lives
}

// reborn are the nodes that were started again since clients were admitted.
func (h *hall) reborn() []string {
	var reborn []string
	for name, pid := range h.lives() {
		if pid != h.before[name] {
			reborn = append(reborn, name)
		}
	}
	return reborn
}
