package cockroach

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"likewise/deploy/local/loopback"
)

// globalNodes is the number of nodes that "cockroach demo --global" requires.
const globalNodes = 9

// startGlobal starts "cockroach demo --global", which runs all nodes in one process.
func (s *Server) startGlobal(ctx context.Context) (err error) {
	// Find an SQL port and an HTTP port for each CockroachDB node. "cockroach demo" is given only the first port of
	// each kind, and assigns the ports after it to the other nodes.
	var ports [2 * globalNodes]int
	for i := range ports {
		if ports[i], err = loopback.FreePort(ctx, loopback.Shared); err != nil {
			return err
		}
	}

	// "cockroach demo" exits when its standard input ends. So its input is a pipe that stays open until
	// [Server.Close].
	var stdin *os.File
	if stdin, s.demoStdin, err = os.Pipe(); err != nil {
		return err
	}
	defer stdin.Close()

	urlFile := filepath.Join(s.dir, "url")
	s.options.Progress(fmt.Sprintf("starting %s demo, %d nodes in %s", s.version, globalNodes, strings.Join(s.options.Regions, ", ")))
	err = s.startChild("demo", stdin,
		"demo", "--global", "--nodes="+strconv.Itoa(globalNodes), "--no-example-database", "--insecure",
		"--sql-port="+strconv.Itoa(ports[0]), "--http-port="+strconv.Itoa(ports[globalNodes]), "--listening-url-file="+urlFile)
	if err != nil {
		return err
	}

	if err := s.retry(ctx, "waiting for the demo's URL", func() error { return s.readURL(urlFile) }); err != nil {
		return err
	}
	if err := s.awaitRegions(ctx); err != nil {
		return err
	}

	s.findGateways(ctx)
	return nil
}

// readURL reads the first node's URL from the file at path. "cockroach demo" writes that file once it listens.
func (s *Server) readURL(path string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}

	u, err := url.Parse(strings.TrimSpace(string(text)))
	if err != nil || u.Host == "" {
		return errors.New("the demo's URL file holds no URL")
	}

	s.url = u
	s.gateways = []gateway{{addr: u.Host}}
	return nil
}

// findGateways stores the address and region of each CockroachDB node in s.gateways, so that clients can connect to a
// node in their own region. The nodes listen on consecutive ports. findGateways queries these ports concurrently, so
// that a port that never answers does not delay the others. If no node reports a region, s.gateways stays unchanged.
func (s *Server) findGateways(ctx context.Context) {
	firstPort, _ := strconv.Atoi(s.url.Port())
	gateways := make([]gateway, globalNodes)
	var wg sync.WaitGroup
	for i := range gateways {
		g := &gateways[i]
		g.addr = net.JoinHostPort(s.url.Hostname(), strconv.Itoa(firstPort+i))
		wg.Go(func() { g.region = s.readGatewayRegion(ctx, *g) })
	}
	wg.Wait()

	if found := slices.DeleteFunc(gateways, func(g gateway) bool { return g.region == "" }); len(found) > 0 {
		s.gateways = found
	}
}
