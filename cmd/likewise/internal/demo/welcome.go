package demo

import (
	"context"
	_ "embed" // for page.html
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"likewise/cmd/likewise/internal/cli"
	"likewise/deploy/local/workload"
	"likewise/regions/auth"
	"likewise/regions/console"
)

const (
	// exampleUser is the user of the nodes' page and of the welcome text.
	exampleUser = "alice"
	// tokenLifetime is longer than a usual demo.
	tokenLifetime = 24 * time.Hour
)

//go:embed page.html
var pageHTML string

// userToken signs a user's token with the development secret.
func userToken(user string) (string, error) { return cli.SigningFlags{}.Mint(user, tokenLifetime) }

// writeIndexPage writes the page with like buttons to a temporary file, and returns the path for "serve --index-page".
// The file stays until the demo stops, because a restarted node reads the file again.
func (e *environment) writeIndexPage() (string, error) {
	token, err := userToken(exampleUser)
	if err != nil {
		return "", err
	}

	file, err := os.CreateTemp("", "likewise-demo-*.html")
	if err != nil {
		return "", err
	}
	e.onStop(func(context.Context) error { return os.Remove(file.Name()) })

	_, err = strings.NewReplacer("{{user}}", exampleUser, "{{token}}", token, "{{hot}}", workload.HotVideo).WriteString(file, pageHTML)
	path, pathErr := filepath.Abs(file.Name()) // the nodes have another working directory
	return path, errors.Join(err, pathErr, file.Close())
}

// writeState writes the file through which the other commands find the demo, unless another demo is running.
func (e *environment) writeState(context.Context) error {
	state := cli.Deployment{PID: os.Getpid(), DatabaseURL: e.databaseURL}
	for _, region := range e.addrsByRegion() {
		state.Regions = append(state.Regions, cli.RegionAddrs{Name: region.Name, Addrs: region.Addrs, OpsAddrs: region.OpsAddrs})
	}

	remove, err := state.Publish()
	if errors.Is(err, cli.ErrOtherDemo) {
		e.logf(`%v: commands such as "likewise set" still use that demo`, err)
		return nil
	}
	if err != nil {
		return err
	}

	e.onStop(func(context.Context) error { return remove() })
	return nil
}

// printWelcome prints the demo's addresses and example commands.
func (e *environment) printWelcome() error {
	token, err := userToken(exampleUser)
	if err != nil {
		return err
	}

	adminToken, err := cli.SigningFlags{}.Mint("operator", time.Hour, auth.ScopeAdmin, auth.ScopeChanges)
	if err != nil {
		return err
	}

	regions := e.addrsByRegion()
	var urls strings.Builder
	for _, region := range regions {
		fmt.Fprintf(&urls, "  %-8s http://%s\n", region.Name, strings.Join(region.Addrs, "  http://"))
	}

	firstNode := regions[0].Addrs[0]
	otherNode := regions[len(regions)-1].Addrs[0]
	consoleLink := console.Link("http://"+regions[0].OpsAddrs[0], adminToken)
	fmt.Fprintf(e.out, welcomeText, urls.String(), token, firstNode, otherNode, os.Args[0], e.labListener.Addr(), consoleLink)
	return nil
}

const welcomeText = `
Likewise is running. See how it works, and try to break it, in the Lab: http://%[6]s

See and manage the likes in the console. The link lasts an hour, and "%[5]s console" prints a new one:
%[7]s

Each node also serves plain like buttons. Open http://%[3]s in a browser and like a video.

%[1]s
Or use REST. Like a video as the user alice, then read her reaction and the current counts:

TOKEN=%[2]s
curl -X PUT http://%[3]s/v1/videos/cat/reaction -H "Authorization: Bearer $TOKEN" -H 'Content-Type: application/json' -d '{"reaction":"LIKE"}'; echo
curl http://%[4]s/v1/videos/cat/reaction -H "Authorization: Bearer $TOKEN"; echo
curl 'http://%[4]s/v1/videos/cat/reaction-counts?maxStaleness=0s'; echo

Or: %[5]s set cat LIKE --user alice; %[5]s counts cat; %[5]s verify --all
If you kill a node, the demo restarts it.
Ctrl-C stops everything after a final check of the counts. A second Ctrl-C skips the check.

`
