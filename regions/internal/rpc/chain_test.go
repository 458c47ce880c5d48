package rpc

import (
	"context"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	likewisev1 "likewise/proto/likewise/v1"
)

func TestChainAllocatesNothingForAUnaryCall(t *testing.T) {
	pass := func(ctx context.Context, call *Call, next Handler) error { return next(ctx, call) }
	req, resp := connect.NewRequest(&likewisev1.GetCountsRequest{VideoId: "cat"}), connect.NewResponse(&likewisev1.GetCountsResponse{})
	serve := Chain{ByKind(pass, SendTimeout), EndStreams(t.Context()), ReceiveRequest, Validate}.WrapUnary(
		func(context.Context, connect.AnyRequest) (connect.AnyResponse, error) { return resp, nil })
	ctx := WithCall(t.Context(), new(Call))

	var err error
	require.Zero(t, testing.AllocsPerRun(100, func() { _, err = serve(ctx, req) }))
	require.NoError(t, err)
}
