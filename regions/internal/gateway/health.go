package gateway

import (
	"context"
	"net/http"

	"connectrpc.com/connect"
	"connectrpc.com/grpchealth"

	"likewise/regions/internal/rpc"
)

const (
	healthCheckPath = "/" + grpchealth.HealthV1ServiceName + "/Check"
	// maxHealthRequestBytes also limits the size of decoding errors, which quote the request.
	maxHealthRequestBytes = 256
)

// healthCheckHandler serves gRPC's Health/Check. Health checks bypass the interceptors.
func healthCheckHandler(checker grpchealth.Checker) http.Handler {
	_, handler := grpchealth.NewHandler(healthChecker{checker}, connect.WithReadMaxBytes(maxHealthRequestBytes), withGzip())
	return http.MaxBytesHandler(handler, MaxBodyBytes)
}

// healthChecker keeps the requested service name out of errors.
type healthChecker struct{ next grpchealth.Checker }

// Check implements grpchealth.Checker.
func (h healthChecker) Check(ctx context.Context, req *grpchealth.CheckRequest) (*grpchealth.CheckResponse, error) {
	resp, err := h.next.Check(ctx, req)
	if err != nil {
		return nil, rpc.NewError(problemNotFound, "unknown service: send likewise.v1.ReactionService or an empty name")
	}
	return resp, nil
}
