package lab

import (
	"context"
	"crypto/subtle"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"likewise/regions/console"
	"likewise/regions/web"
)

var (
	//go:embed web/index.html
	page string
	//go:embed web/lab.css web/lab.js
	assets embed.FS
)

// maxBody is in bytes. It also bounds the number of clicks in one call.
const maxBody = 16 << 10

var errInvalid = errors.New("invalid request")

func (l *lab) handler(token string) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, strings.Replace(page, "{{token}}", token, 1))
	})
	mux.Handle("GET /web/{file}", http.FileServerFS(assets))
	mux.Handle("GET /likewise.mjs", web.Module())
	mux.Handle("GET "+console.Path+"theme.css", console.Handler())

	for name, handler := range map[string]http.Handler{
		"setup":   jsonHandler(l.setup),
		"counts":  jsonHandler(l.counts),
		"react":   jsonHandler(l.react),
		"clicks":  jsonHandler(l.clicks),
		"measure": jsonHandler(l.measure),
		"routes":  jsonHandler(l.routes),
		"fault":   jsonHandler(l.setFault),
		"repair":  jsonHandler(l.repair),
	} {
		mux.Handle("POST /api/"+name, requireToken(token, handler))
	}

	return loopbackOnly(mux)
}

// loopbackOnly refuses other machines. It also refuses other host names, because
// a web site could point its own name at 127.0.0.1 and then read the token.
func loopbackOnly(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if guardAccess && (!isLoopback(r.RemoteAddr) || !isLoopback(r.Host)) {
			http.Error(w, "open the Lab at 127.0.0.1 or localhost", http.StatusForbidden)
			return
		}

		w.Header().Set("Content-Security-Policy", "default-src 'self'; img-src data:; font-src data:; frame-ancestors 'none'")
		w.Header().Set("Cache-Control", "no-store")
		next.ServeHTTP(w, r)
	})
}

func isLoopback(hostPort string) bool {
	host := (&url.URL{Host: hostPort}).Hostname()
	addr, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && addr.IsLoopback()
}

func requireToken(token string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if guardAccess && subtle.ConstantTimeCompare([]byte(r.Header.Get("Lab-Token")), []byte(token)) != 1 {
			http.Error(w, "the token is not from this demo: reload the page", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// jsonHandler turns serve into a JSON endpoint. It sends serve's errors with status 200, because the Lab provokes
// these errors on purpose, and browsers log other statuses.
func jsonHandler[Request, Reply any](serve func(context.Context, Request) (Reply, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var request Request
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxBody)).Decode(&request); err != nil {
			http.Error(w, "invalid JSON: "+err.Error(), http.StatusBadRequest)
			return
		}

		ctx, cancel := context.WithTimeout(r.Context(), callTimeout)
		defer cancel()

		reply, err := serve(ctx, request)
		if errors.Is(err, errInvalid) {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}

		body := map[string]any{"reply": reply}
		if err != nil {
			body = map[string]any{"error": err.Error()}
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(body) // fails only if the page was closed
	})
}
