package postgres

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"likewise/deploy/local/process"
)

var (
	errExternal     = errors.New("the server is external: this process did not start it")
	errClosed       = errors.New("the server is closed")
	errStartTimeout = errors.New("the start timed out")
)

// Server is a PostgreSQL server. Its methods are safe for concurrent use.
type Server struct {
	options  Options
	url      *url.URL
	localURL *url.URL // see LocalURL
	version  string

	// The remaining fields are zero for an external server, which Options.URL selects.
	child    atomic.Pointer[process.Process] // the postmaster that was started last
	programs programs
	data     dataDir
	temp     *tempDir
	disk     string // the mount point of the tmpfs, if Options.DiskSize is set

	lifecycle sync.Mutex // held while the server restarts, crashes or stops

	mu       sync.Mutex
	closed   bool       // guarded by mu
	standbys []*Standby // guarded by mu
}

// Start starts a server, or connects to the server at o.URL, and returns when the server answers.
// The caller must close the server. Cancelling ctx aborts the start, and has no effect afterwards.
func Start(ctx context.Context, o Options) (*Server, error) {
	if err := o.validate(); err != nil {
		return nil, err
	}

	s := &Server{options: o.withDefaults()}
	start := s.start
	if o.URL != "" {
		start = s.connectExternal
	}

	if err := start(ctx); err != nil {
		return nil, errors.Join(err, s.Close(context.WithoutCancel(ctx)))
	}
	return s, nil
}

func (s *Server) connectExternal(ctx context.Context) error {
	u, err := url.Parse(s.options.URL)
	if err != nil || (u.Scheme != "postgres" && u.Scheme != "postgresql") {
		return errors.New("the database URL is not of the form postgres://user:password@host:port/database")
	}

	s.url = u
	s.localURL = u
	if s.version, err = readVersion(ctx, s.options.URL); err != nil {
		return fmt.Errorf("using the database at %s: %w", u.Host, err)
	}
	return nil
}

func (s *Server) start(ctx context.Context) (err error) {
	if s.temp, err = newTempDir(ctx); err != nil {
		return err
	}

	path, err := s.prepareDataPath()
	if err != nil {
		return err
	}
	if s.data, err = openDataDir(path); err != nil {
		return err
	}

	if s.programs, err = obtainPrograms(ctx, s.options, s.data); err != nil {
		return err
	}

	if s.data.major == 0 {
		if err := s.initialize(ctx); err != nil {
			return err
		}
	}

	if err := s.data.owner.checkAccess(s.data.path); err != nil {
		return err
	}

	if s.options.privateDir != "" {
		return s.launchPrivate(ctx)
	}
	return s.launch(ctx)
}

// initialize fills the empty data folder.
func (s *Server) initialize(ctx context.Context) error {
	switch temporary := s.options.DataDir == ""; {
	case s.options.privateDir != "":
		return s.initializePrivate(ctx)
	case temporary && s.options.CacheInitdb:
		return s.data.initializeFromCache(ctx, s.programs, s.temp.path)
	case temporary || s.options.Durability != Durable:
		return s.data.initialize(ctx, s.programs, s.temp.path, "--no-sync") // the sync takes seconds on a busy disk
	default:
		return s.data.initialize(ctx, s.programs, s.temp.path)
	}
}

// prepareDataPath returns the path of the data folder. It mounts the tmpfs if Options.DiskSize is set.
func (s *Server) prepareDataPath() (string, error) {
	switch {
	case s.options.DataDir != "":
		return filepath.Abs(s.options.DataDir)
	case s.options.DiskSize != 0:
		s.disk = s.temp.mountPoint()
		return filepath.Join(s.disk, "data"), mountDisk(s.disk, s.options.DiskSize)
	default:
		return filepath.Join(s.temp.path, "data"), nil
	}
}

// URL returns the URL of one of the server's databases.
func (s *Server) URL(database string) string { return withDatabase(*s.url, database) }

// LocalURL returns a URL that reaches the database even while a test cuts the server's network. If the server runs in a
// network namespace (Options.Within), the URL uses a Unix socket. Otherwise LocalURL equals [Server.URL].
func (s *Server) LocalURL(database string) string { return withDatabase(*s.localURL, database) }

func withDatabase(u url.URL, database string) string {
	u.Path = "/" + database
	return u.String()
}

// Describe returns a short description without secrets, such as "PostgreSQL 15.18, started here".
func (s *Server) Describe() string {
	if s.isExternal() {
		return s.version + " at " + s.url.Host
	}
	return s.version + ", started here"
}

func (s *Server) isExternal() bool { return s.child.Load() == nil }

// Pid returns the postmaster's process ID, or 0 for an external server.
func (s *Server) Pid() int {
	if s.isExternal() {
		return 0
	}
	return s.child.Load().Pid()
}

// Runs reports whether the postmaster is running. It returns false for an external server.
func (s *Server) Runs() bool { return !s.isExternal() && s.child.Load().Running() }

// Signal sends a signal to the postmaster.
func (s *Server) Signal(sig os.Signal) error {
	if s.isExternal() {
		return errExternal
	}
	return s.child.Load().Signal(sig)
}

// Close stops the standbys and the server, and removes the temporary files. It leaves an external
// server running. If the shutdown takes too long or ctx ends, Close kills the server and returns
// an error. A second call does nothing.
func (s *Server) Close(ctx context.Context) error {
	err := s.closeStandbys(ctx) // first, because a primary that shuts down waits for its standbys

	s.lifecycle.Lock()
	defer s.lifecycle.Unlock()

	shutdown := fastShutdown
	if s.options.DataDir == "" {
		shutdown = immediateShutdown // temporary data needs no checkpoint
	}
	err = errors.Join(err, s.stop(ctx, shutdown))

	if s.temp != nil {
		err = errors.Join(err, s.temp.remove())
	}
	return err
}

func (s *Server) isClosed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closed
}

// The signals of PostgreSQL's shutdown modes.
const (
	fastShutdown      = syscall.SIGINT  // rolls back open transactions and writes a checkpoint
	immediateShutdown = syscall.SIGQUIT // writes no checkpoint
)

// stopTimeout is how long a shutdown may take before this package kills the postmaster. In an immediate shutdown, the
// postmaster waits 5 s and then kills its remaining children. The timeout leaves time for that step.
const stopTimeout = 30 * time.Second

// stop shuts the server down if it runs. The caller holds s.lifecycle.
func (s *Server) stop(ctx context.Context, shutdown syscall.Signal) error {
	if !s.Runs() {
		return nil
	}
	if err := s.child.Load().Stop(ctx, shutdown, stopTimeout); err != nil {
		return fmt.Errorf("stopping PostgreSQL: %w", err)
	}
	return nil
}
