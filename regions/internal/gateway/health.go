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
	// maxHealthRequestBytes limits the size of a health check request. A decoding error quotes the request, so this
	// limit also keeps the error response small.
	maxHealthRequestBytes = 256
)

// healthCheckHandler serves gRPC's Health/Check. Health checks bypass the interceptors.
func healthCheckHandler(checker grpchealth.Checker) http.Handler {
	_, handler := grpchealth.NewHandler(healthChecker{checker}, connect.WithReadMaxBytes(maxHealthRequestBytes), withGzip())
	return http.MaxBytesHandler(handler, MaxBodyBytes)
}

// healthChecker wraps a grpchealth.Checker and replaces its errors by a fixed message. The original error would quote
// the service name that the client sent.
type healthChecker struct{ next grpchealth.Checker }

// Check implements grpchealth.Checker.
func (h healthChecker) Check(ctx context.Context, req *grpchealth.CheckRequest) (*grpchealth.CheckResponse, error) {
	resp, err := h.next.Check(ctx, req)
	if err != nil {
		return nil, rpc.NewError(problemNotFound, "unknown service: send likewise.v1.ReactionService or an empty name")
	}
	return resp, nil
}
