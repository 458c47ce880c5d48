// Package web serves the browser client. "make generate" bundles the client from deploy/web.
package web

import (
	"compress/gzip"
	"crypto/sha256"
	_ "embed" // for the scripts
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

//go:embed likewise.mjs
var module string

//go:embed loader.js
var loader string

// Module serves /likewise.mjs, the ES module that defines the button and exports the client.
func Module() http.Handler { return serve(module) }

// Loader serves /likewise.js, which imports the module. A page can run the loader as a classic script or as a module.
func Loader() http.Handler { return serve(loader) }

// serve serves a script to pages of every origin. The URL has no version, so caches keep the script for only five minutes.
func serve(script string) http.Handler {
	etag := fmt.Sprintf(`W/"%.8x"`, sha256.Sum256([]byte(script)))
	compressed := sync.OnceValue(func() string {
		var buffer strings.Builder
		zipper := gzip.NewWriter(&buffer)
		_, _ = zipper.Write([]byte(script)) // a Builder cannot fail
		_ = zipper.Close()
		return buffer.String()
	})

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		header := w.Header()
		header.Set("Content-Type", "text/javascript; charset=utf-8")
		header.Set("Cache-Control", "public, max-age=300")
		header.Set("ETag", etag)
		header.Set("Access-Control-Allow-Origin", "*")
		header.Set("Vary", "Accept-Encoding") // the response does not depend on Origin
		r.Header.Del("Range")                 // many ranges would multiply the response

		body := script
		if slices.Contains(strings.Split(strings.ReplaceAll(r.Header.Get("Accept-Encoding"), " ", ""), ","), "gzip") {
			header.Set("Content-Encoding", "gzip")
			body = compressed()
		}

		http.ServeContent(w, r, "", time.Time{}, strings.NewReader(body))
	})
}
