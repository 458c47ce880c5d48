package gateway

import (
	"context"
	"fmt"
	"net/http"

	"likewise/regions/auth"
	"likewise/regions/internal/rpc"
)

const visitorsPath = "/v1/visitors"

// visitorsHandler serves POST /v1/visitors, which issues a bearer token to a visitor: a browser without an account.
func visitorsHandler(cfg Config) http.Handler {
	// A browser sends this POST without a CORS preflight request, so CORS would not stop a web page of another origin
	// from requesting tokens. The handler therefore checks the origin itself.
	sameOrigin := http.NewCrossOriginProtection()

	return observed(cfg.Observer, visitorsPath, func(x *exchange, r *http.Request) {
		var err error
		switch {
		case r.Method != http.MethodPost:
			err = methodNotAllowed(x, http.MethodPost)
		case cfg.IssueVisitorToken == nil:
			err = rpc.NewError(problemNotServed, "visitors are off: start the node with --visitors")
		case !cfg.CORSOrigins.allows(r.Header.Get("Origin")) && sameOrigin.Check(r) != nil:
			err = &auth.PermissionDeniedError{Message: "this origin is not in --cors-origins"}
		default:
			err = cfg.Observer.Observe(r.Context(), &x.call, func(context.Context, *rpc.Call) error {
				token, err := cfg.IssueVisitorToken(r)
				if err != nil {
					return err
				}

				x.Header().Set("Content-Type", "application/json")
				fmt.Fprintf(x, `{"token":%q}`, token)
				return nil
			})
		}

		if err != nil {
			x.reject(err)
		}
	})
}
