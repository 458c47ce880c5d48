// Package console serves the web page on which a site's owner sees and manages the reactions. The page's files hold
// no data and need no token: the page is only a client of the API. "make generate" bundles its script from src.
package console

import (
	"embed"
	"io/fs"
	"net/http"
)

// Path is the console's folder on the operators' listener.
const Path = "/console/"

// policy is the Content-Security-Policy. Strangers choose the ids that the page shows, and the page holds an
// administrator's token. So the browser must not parse a string as HTML, run inline script, or contact another origin.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; font-src data:; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

//go:embed web
var embedded embed.FS

// Handler serves the page's files under [Path].
func Handler() http.HandlerFunc {
	web, _ := fs.Sub(embedded, "web") // fails only for an invalid name
	files := http.StripPrefix(Path, http.FileServerFS(web))

	return func(w http.ResponseWriter, r *http.Request) {
		header := w.Header()
		header.Set("Content-Security-Policy", policy)
		header.Set("Cross-Origin-Opener-Policy", "same-origin")
		header.Set("Referrer-Policy", "no-referrer")
		header.Set("X-Content-Type-Options", "nosniff")

		files.ServeHTTP(w, r)
	}
}

// Link returns a URL that opens the console and signs in. baseURL names an operators' listener. The token is in the
// fragment, which a browser does not send, so no access log gets the token.
func Link(baseURL, token string) string { return baseURL + Path + "#token=" + token }
