package main

import (
	"likewise/cmd/likewise/internal/demo"
	"likewise/regions"
	"likewise/regions/limits"
	"likewise/routing"
	"likewise/storage/changes"
)

func (n *node) newServer() (*regions.Server, error) {
	deps := regions.Deps{
		Store:       n.store,
		ReadOwn:     n.store.GetWithCounts,
		ReadChanges: changes.NewReader(n.store.DB).List,
		UserData:    regions.NewUserData(n.eraser()),
		Reconciler:  n.reconciler(),
		Routes:      n.routes,
		Clock:       n.store.Clock(),
		Outage:      n.store.Outage,
		Log:         n.log,
		Registerer:  n.registry,
		Gatherer:    n.registry,
	}
	if n.gossip != nil {
		deps.AnnounceLeaving = n.gossip.Leave
	}
	cfg := n.serverConfig()
	if n.flags.DemoPage {
		var err error
		if cfg.HTTP.IndexPage, err = demo.Page(n.flags.Name, mintUser); err != nil {
			return nil, err
		}
	}
	return regions.New(cfg, deps)
}

func (n *node) serverConfig() regions.Config {
	f := n.flags
	proxies, _ := limits.ParseProxies(f.TrustedProxies) // check has accepted them
	return regions.Config{
		Node:          f.Name,
		Region:        routing.Region(f.Region),
		Listener:      n.front,
		OpsListener:   n.ops,
		HTTP:          f.httpConfig(n.files),
		Peers:         n.peersConfig(),
		Auth:          f.authConfig(),
		ReportHops:    f.DemoPage,
		PrivateCounts: f.PrivateCounts,
		Deadline:      f.Deadline,
		MaxDeadline:   f.MaxDeadline,
		IdleTimeout:   f.IdleTimeout,
		DrainTimeout:  f.DrainTimeout * 4 / 5, // the rest is for what calls left to be committed
		Counts: regions.CountsConfig{
			Videos: f.CountsVideos, RefreshAfter: f.CountsRefresh, MaxAge: f.CountsMaxAge, MaxStale: f.CountsMaxStale,
		},
		Limits: limits.Config{
			Reactions: f.LimitReactions, Videos: f.LimitVideos, Keys: f.LimitKeys, Erasures: f.LimitErasures,
			Calls: f.LimitCalls, CacheMisses: f.LimitCacheMisses, WaitingWrites: f.LimitWaitingWrites, Visitors: f.LimitVisitors,
		},
		TrustedProxies: proxies, WatchStreams: f.WatchStreams, WatchStreamsPerClient: f.WatchStreamsPerClient,
	}
}

// peersConfig returns nil if the node runs alone.
func (n *node) peersConfig() *regions.PeersConfig {
	if n.flags.alone() {
		return nil
	}
	return &regions.PeersConfig{
		Listener: n.peers, CA: n.files.peerCA, Cert: n.files.peerCert, Key: n.files.peerKey,
		Proxy: n.flags.PeerProxy, HopTimeout: n.flags.PeerTimeout,
	}
}
