package cockroach

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"likewise/deploy/local/process"
)

const (
	// startTimeout is long enough to start nine CockroachDB nodes on a machine with two CPU cores.
	startTimeout = 3 * time.Minute
	// stopTimeout is how long "cockroach demo" may take to exit before it is killed.
	stopTimeout = 5 * time.Second
)

// Server is a CockroachDB cluster. Its methods are safe for concurrent use.
type Server struct {
	options  Options
	version  string
	url      *url.URL // supplies the user and the parameters of every connection URL
	gateways []gateway

	// The remaining fields are zero for an external cluster, which Options.URL selects.
	binary    string
	dir       string // holds the logs
	children  []child
	demoStdin *os.File // the write end of the standard input of "cockroach demo"
}

// gateway is a CockroachDB node that accepts SQL connections.
type gateway struct{ region, addr string }

// child is a running cockroach process.
type child struct {
	*process.Process
	name, logFile string
}

// Start starts a cluster, or connects to the cluster at o.URL. It returns when every node answers and all regions
// have joined. The caller must close the server. Cancelling ctx aborts the start, and has no effect afterwards.
func Start(ctx context.Context, o Options) (*Server, error) {
	s := &Server{options: o.withDefaults()}
	if err := s.start(ctx); err != nil {
		return nil, errors.Join(err, s.Close(context.WithoutCancel(ctx)))
	}
	return s, nil
}

func (s *Server) start(ctx context.Context) error {
	if s.options.URL != "" {
		return s.connectExternal(ctx)
	}

	binary, version, err := findBinary(ctx, s.options.Binary)
	if err != nil {
		return err
	}
	s.binary = binary
	s.version = "CockroachDB " + version

	if s.dir, err = os.MkdirTemp("", "likewise-cockroach-"); err != nil {
		return fmt.Errorf("creating a temporary folder: %w", err)
	}

	ctx, cancel := context.WithTimeoutCause(ctx, startTimeout, errors.New("the start timed out"))
	defer cancel()

	if s.options.Global {
		return s.startGlobal(ctx)
	}
	return s.startNodes(ctx)
}

func (s *Server) connectExternal(ctx context.Context) error {
	u, err := url.Parse(s.options.URL)
	if err != nil || (u.Scheme != "postgres" && u.Scheme != "postgresql") {
		return errors.New("the database URL is not of the form postgres://user:password@host:port/database")
	}

	s.url = u
	for addr := range strings.SplitSeq(u.Host, ",") {
		s.gateways = append(s.gateways, gateway{addr: addr})
	}

	if s.version, err = s.readVersion(ctx, s.gateways[0]); err != nil {
		return fmt.Errorf("using the database at %s: %w", u.Host, err)
	}

	for i, g := range s.gateways {
		s.gateways[i].region = s.readGatewayRegion(ctx, g)
	}
	return nil
}

// startChild starts the binary with the given arguments, and sends its output to the file NAME.log.
func (s *Server) startChild(name string, stdin *os.File, args ...string) error {
	log, err := os.Create(filepath.Join(s.dir, name+".log"))
	if err != nil {
		return fmt.Errorf("creating the log of %s: %w", name, err)
	}
	defer log.Close()

	p, err := process.Start(process.Spec{Path: s.binary, Args: args, Env: s.environment(), Dir: s.dir, Input: stdin, Output: log})
	if err != nil {
		return err
	}

	s.children = append(s.children, child{Process: p, name: name, logFile: log.Name()})
	return nil
}

// environment returns the environment of a cockroach process, with telemetry turned off. It omits the caller's
// COCKROACH_ variables, because cockroach treats them as flags. It also omits the LIKEWISE_ variables, because they
// might hold secrets.
func (s *Server) environment() []string {
	env := slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "COCKROACH_") || strings.HasPrefix(v, "LIKEWISE_")
	})
	return append(env, "HOME="+s.dir, "COCKROACH_SKIP_ENABLING_DIAGNOSTIC_REPORTING=true")
}

// URL returns a connection URL for the database. The URL lists every CockroachDB node that accepts SQL connections.
func (s *Server) URL(database string) string { return s.urlAt(database, s.gateways...) }

// URLOf returns a connection URL for the database that lists only the CockroachDB nodes in one region.
// If no node is known to be in that region, the URL lists all nodes.
func (s *Server) URLOf(region, database string) string {
	local := slices.DeleteFunc(slices.Clone(s.gateways), func(g gateway) bool { return g.region != region })
	if len(local) == 0 {
		return s.URL(database)
	}
	return s.urlAt(database, local...)
}

func (s *Server) urlAt(database string, gateways ...gateway) string {
	hosts := make([]string, len(gateways))
	for i, g := range gateways {
		hosts[i] = g.addr
	}

	u := *s.url
	u.Host = strings.Join(hosts, ",")
	u.Path = "/" + database
	return u.String()
}

// Describe returns a short description without secrets, such as "CockroachDB v25.4.1, 9 nodes in eu, us, ap, started here".
func (s *Server) Describe() string {
	regions := strings.Join(s.options.Regions, ", ")
	switch {
	case s.options.URL != "":
		return s.version + " at " + s.url.Host
	case s.options.Global:
		return fmt.Sprintf("%s, %d nodes in %s, simulated here with the delays between them", s.version, globalNodes, regions)
	default:
		return fmt.Sprintf("%s, %d nodes in %s, started here", s.version, len(s.children), regions)
	}
}

// Close stops the nodes, which discards their data, and removes their logs.
// It leaves an external cluster running. A second call does nothing.
func (s *Server) Close(ctx context.Context) error {
	for _, c := range s.children {
		if s.options.Global {
			_ = c.Stop(ctx, syscall.SIGTERM, stopTimeout)
		}
		c.Kill() // a graceful stop would be slow: each node would wait for another node to take over its data
	}

	if s.demoStdin != nil {
		_ = s.demoStdin.Close()
	}
	return os.RemoveAll(s.dir)
}
