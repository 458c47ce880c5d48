package verify

import (
	"context"

	"connectrpc.com/connect"
)

// WithToken returns a context for one Connect call that sends token as the bearer token.
// If token is empty, WithToken returns ctx.
func WithToken(ctx context.Context, token string) context.Context {
	if token == "" {
		return ctx
	}
	ctx, info := connect.NewClientContext(ctx)
	info.RequestHeader().Set("Authorization", "Bearer "+token)
	return ctx
}
