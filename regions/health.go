package regions

import (
	"fmt"
	"io"
	"net/http"
	"time"

	"connectrpc.com/grpchealth"

	"likewise/proto/likewise/v1/likewisev1connect"
)

// silenceSends is for how long the database may be silent before calls go to other
// nodes first: as long as one sign of life takes that does not come.
const silenceSends = 1200 * time.Millisecond

// silent reports whether this node's database is known not to answer.
func (s *Server) silent() bool { return s.deps.Silence() > silenceSends }

// silenceCounts is for how long the database may be silent before that is said: a
// restart is over sooner.
const silenceCounts = 3 * time.Second

// FailHealthChecks makes the HTTP and gRPC health checks fail from now on, so that
// load balancers choose other nodes. The Server continues to serve all calls.
func (s *Server) FailHealthChecks() {
	s.unready.Store(true)
	s.health.SetStatus("", grpchealth.StatusNotServing)
	s.health.SetStatus(likewisev1connect.ReactionServiceName, grpchealth.StatusNotServing)
}

// healthz is for load balancers that do not speak gRPC. A node that cannot reach
// its database takes calls all the same: it serves counts, and says of a write that
// nothing was changed.
func (s *Server) healthz(w http.ResponseWriter, _ *http.Request) {
	if s.unready.Load() {
		http.Error(w, "draining", http.StatusServiceUnavailable)
		return
	}
	_, _ = io.WriteString(w, "serving\n") // whoever asked has gone
}

// healthzWrites is for balancers that can send writes elsewhere, to another region
// for example.
func (s *Server) healthzWrites(w http.ResponseWriter, r *http.Request) {
	if silent := s.deps.Silence(); silent > silenceCounts {
		http.Error(w, fmt.Sprintf("no writes: the database has not answered for %s", silent.Round(time.Second)), http.StatusServiceUnavailable)
		return
	}
	s.healthz(w, r)
}
