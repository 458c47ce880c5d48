package regions

import (
	"context"
	"encoding/json"
	"net/http"
	"sync"
	"time"

	"likewise/regions/status"
	"likewise/routing"
)

// statusTimeout is how long the status page waits for the database and for the other nodes.
const statusTimeout = 3 * time.Second

// serveStatus asks the database and all ready nodes concurrently, and serves a status.Report. A failure to reach one of
// them is part of the report.
func (s *Server) serveStatus(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), statusTimeout)
	defer cancel()
	var asked sync.WaitGroup
	var database status.Database
	if s.deps.DescribeDatabase != nil {
		asked.Go(func() { database = s.deps.DescribeDatabase(ctx) })
	}
	routes := s.deps.Routes.Map()
	answers := make([]status.Answer, len(routes.Nodes()))
	for i, node := range routes.Nodes() {
		switch {
		case node.Name == s.cfg.Node:
			answers[i].Health = s.ownHealth()
		case node.State == routing.Ready:
			asked.Go(func() { answers[i].Health, answers[i].Err = s.router.ReadHealth(ctx, node) })
		}
	}
	asked.Wait()
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(status.New(s.cfg.Node, routes, answers, database)) // fails only if the client has disconnected
}

func (s *Server) ownHealth() *status.Health {
	health := &status.Health{Outage: s.deps.Outage().Seconds(), KeysMissing: s.auth.KeysMissing()}
	if s.deps.Gatherer != nil {
		families, _ := s.deps.Gatherer.Gather() // after an error, it still returns the other metrics
		health.ReadMetrics(families)
	}
	return health
}
