package demo

import (
	_ "embed" // for page.html
	"html"
	"strings"
	"time"

	"likewise/deploy/local/workload"
)

// exampleUser is the user of the page and of the printed examples.
const exampleUser = "alice"

//go:embed page.html
var pageHTML string

// Page returns the HTML page that a node of the demo serves. The page contains a token from mint.
func Page(node string, mint func(user string, ttl time.Duration) (string, error)) ([]byte, error) {
	token, err := mint(exampleUser, tokenLife)
	if err != nil {
		return nil, err
	}
	values := strings.NewReplacer("{{node}}", html.EscapeString(node), "{{user}}", exampleUser, "{{token}}", token, "{{hot}}", workload.HotVideo)
	return []byte(values.Replace(pageHTML)), nil
}
