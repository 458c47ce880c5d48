package gateway

import (
	"maps"
	"net/http"

	"likewise/proto/openapi"
	"likewise/regions/web"
)

// pageHandlers returns the embedded pages and the pages of cfg, by path.
func pageHandlers(cfg Config) map[string]http.Handler {
	pages := map[string]http.Handler{
		"/likewise.js":  web.Loader(),
		"/likewise.mjs": web.Module(),
		"/openapi.yaml": staticPage("application/yaml", openapi.YAML),
		"/openapi.json": staticPage("application/json", openapi.JSON),
	}
	if cfg.IndexPage != nil {
		pages["/"] = staticPage("text/html; charset=utf-8", cfg.IndexPage)
	}
	maps.Copy(pages, cfg.Pages)

	for path, page := range pages {
		pages[path] = onlyGet(page)
	}
	return pages
}

func staticPage(contentType string, content []byte) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", contentType)
		_, _ = w.Write(content) // fails only if the client has disconnected
	})
}

// onlyGet rejects every method but GET and HEAD.
func onlyGet(page http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !isGet(r) {
			writeProblem(w, methodNotAllowed(w, "GET, HEAD"))
			return
		}
		page.ServeHTTP(w, r)
	})
}
