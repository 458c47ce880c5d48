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

const (
	// statusTimeout is how long the status page waits for the database and for the other nodes.
	statusTimeout = 3 * time.Second
	// statusMaxAge is how long all requests share one report. The page needs no token, so a request must not cost
	// database queries and a call to each node.
	statusMaxAge = time.Second
)

// statusPage returns the handler that serves a status.Report.
func (s *Server) statusPage() http.HandlerFunc {
	var mu sync.Mutex
	var page []byte
	var madeAt time.Time

	current := func(ctx context.Context) []byte {
		mu.Lock()
		defer mu.Unlock()

		if time.Since(madeAt) >= statusMaxAge {
			// A client that disconnects must not spoil the report for the others.
			page, _ = json.Marshal(s.readStatus(context.WithoutCancel(ctx))) // a Report has no NaN
			madeAt = time.Now()
		}

		return page
	}

	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(current(r.Context())) // fails only if the client has disconnected
	}
}

// readStatus asks the database and all ready nodes concurrently. A failure to reach one of them is part of the report.
func (s *Server) readStatus(ctx context.Context) status.Report {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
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
	return status.New(s.cfg.Node, routes, answers, database)
}

func (s *Server) ownHealth() *status.Health {
	outage, cause := s.deps.WriteFailure()
	health := &status.Health{Outage: outage.Seconds(), CallsFailing: s.observer.Failing().Seconds()}
	if cause != nil {
		health.OutageError = cause.Error()
	}

	if err := s.auth.KeyLoadError(); err != nil {
		health.KeysError = err.Error()
	}

	if s.deps.Gatherer != nil {
		families, _ := s.deps.Gatherer.Gather() // after an error, it still returns the other metrics
		health.ReadMetrics(families)
	}

	return health
}
