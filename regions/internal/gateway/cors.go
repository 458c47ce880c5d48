package gateway

import (
	"net/http"
	"sync"

	connectcors "connectrpc.com/cors"
	"github.com/rs/cors"
	"go.uber.org/zap"

	"likewise/regions/internal/rpc"
)

const (
	// preflightSeconds is how long a browser may cache the answer to a CORS preflight request. One day
	// is Firefox's maximum. Chromium shortens the time to two hours.
	preflightSeconds = 86400
	// maxLoggedOrigins is how many different refused CORS origins are remembered and logged. Further
	// origins are not logged.
	maxLoggedOrigins = 100
)

// allowOrigins lets web pages of the given origins call next, with any request header. It allows no
// cookies, because the token is in the Authorization header. It logs each refused origin once.
func allowOrigins(origins Origins, log *zap.Logger, next http.Handler) http.Handler {
	if len(origins) > 0 {
		next = cors.New(cors.Options{
			AllowOriginFunc: origins.allows,
			AllowedMethods:  append(connectcors.AllowedMethods(), http.MethodPut, http.MethodDelete, http.MethodHead),
			AllowedHeaders:  []string{"*"},
			ExposedHeaders:  append(connectcors.ExposedHeaders(), "ETag", "Retry-After", "WWW-Authenticate", rpc.RequestIDHeader),
			MaxAge:          preflightSeconds,
		}).Handler(next)
	}

	refused := &originLog{log: log, logged: map[string]bool{}}
	sameOrigin := http.NewCrossOriginProtection()

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// With methods other than OPTIONS and GET, a browser sends the Origin header even from this node's own pages.
		// sameOrigin recognizes these pages, so that the log does not report the node's own origin as refused.
		origin := r.Header.Get("Origin")
		crossOrigin := origin != "" && (r.Method == http.MethodOptions || r.Method == http.MethodGet || sameOrigin.Check(r) != nil)

		next.ServeHTTP(w, r)

		if crossOrigin && w.Header().Get("Access-Control-Allow-Origin") == "" && !origins.allows(origin) {
			refused.once(origin)
		}
	})
}

// originLog logs each origin that CORS has refused, once. A client can invent any number of origins, so
// originLog stops after maxLoggedOrigins.
type originLog struct {
	log *zap.Logger

	mu     sync.Mutex
	logged map[string]bool // guarded by mu
}

func (l *originLog) once(origin string) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if len(origin) > maxEchoBytes || l.logged[origin] || len(l.logged) == maxLoggedOrigins {
		return
	}

	l.logged[origin] = true
	l.log.Info("refused a web page of another origin: to allow the page, add its origin to --cors-origins", zap.String("origin", origin))
}
