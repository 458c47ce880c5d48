// Package web serves likewise.js, the browser client. "make generate" bundles the script from deploy/web.
package web

import (
	"compress/gzip"
	"crypto/sha256"
	_ "embed" // for likewise.js
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

//go:embed likewise.js
var script string

var compressedScript = sync.OnceValue(func() string { //nolint:gochecknoglobals // computed once
	var compressed strings.Builder
	zipper := gzip.NewWriter(&compressed)
	_, _ = zipper.Write([]byte(script)) // a Builder cannot fail
	_ = zipper.Close()
	return compressed.String()
})

// Script serves likewise.js to pages of every origin. The URL has no version, so caches keep the script for only five minutes.
func Script() http.Handler {
	etag := fmt.Sprintf(`W/"%.8x"`, sha256.Sum256([]byte(script)))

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
			body = compressedScript()
		}

		http.ServeContent(w, r, "", time.Time{}, strings.NewReader(body))
	})
}
