package regions

import (
	"fmt"
	"io"
	"net/http"
	"time"

	"connectrpc.com/grpchealth"

	"likewise/proto/likewise/v1/likewisev1connect"
)

const (
	// failoverOutage is how long this node's database must be down before the node prefers to forward calls to other
	// nodes. It is about the time that one heartbeat to the database takes to fail.
	failoverOutage = 1200 * time.Millisecond
	// unhealthyOutage is how long writes must have failed before /healthz/writes fails. A database restart is usually
	// shorter, so the check keeps passing and load balancers keep sending writes to this node.
	unhealthyOutage = 3 * time.Second
)

// databaseDown reports whether this node's database has stopped answering.
func (s *Server) databaseDown() bool { return s.deps.Outage() > failoverOutage }

// FailHealthChecks makes the HTTP and gRPC health checks fail from now on, so that
// load balancers choose other nodes. The Server continues to serve all calls.
func (s *Server) FailHealthChecks() {
	s.unhealthy.Store(true)
	s.health.SetStatus("", grpchealth.StatusNotServing)
	s.health.SetStatus(likewisev1connect.ReactionServiceName, grpchealth.StatusNotServing)
}

// healthz is the health check for load balancers without gRPC. It passes during a database outage,
// because the node can still serve cached counts and forward writes.
func (s *Server) healthz(w http.ResponseWriter, _ *http.Request) {
	if s.unhealthy.Load() {
		http.Error(w, "draining", http.StatusServiceUnavailable)
		return
	}

	_, _ = io.WriteString(w, "serving\n") // fails only if the client has disconnected
}

// healthzWrites is like healthz, but also fails while the database is down or rejects writes. A load balancer can
// use it to send writes to another region. The page is public, so it does not quote the database's error.
func (s *Server) healthzWrites(w http.ResponseWriter, r *http.Request) {
	if outage, _ := s.deps.WriteFailure(); outage > unhealthyOutage {
		http.Error(w, fmt.Sprintf("the database has accepted no writes for %s", outage.Round(time.Second)), http.StatusServiceUnavailable)
		return
	}

	s.healthz(w, r)
}
