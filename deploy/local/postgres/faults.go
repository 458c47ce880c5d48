package postgres

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/deploy/local/process"
)

// Crash kills all processes of the server, and waits for their exit. It does nothing
// if the server has exited. [Server.Restart] then runs crash recovery.
func (s *Server) Crash(ctx context.Context) error {
	s.lifecycle.Lock()
	defer s.lifecycle.Unlock()

	if s.isExternal() {
		return errExternal
	}

	postmaster := s.child.Load()
	defer postmaster.Kill()
	if !postmaster.Running() || runtime.GOOS != "linux" { // killChildren needs /proc
		return nil
	}
	return wrap(killChildren(ctx, postmaster), "crashing PostgreSQL")
}

// killChildren kills each child process of the postmaster. It first pauses the postmaster, so that no new child starts.
// One signal to the postmaster's process group would not work, because each child has its own process group.
func killChildren(ctx context.Context, postmaster *process.Process) error {
	err := postmaster.Signal(syscall.SIGSTOP)
	if err == nil {
		err = process.AwaitStop(ctx, postmaster.Pid())
	}
	if errors.Is(err, os.ErrProcessDone) || errors.Is(err, process.ErrNotFound) {
		return nil // the postmaster has just exited
	}
	if err != nil {
		return err
	}

	children, err := process.ChildrenOf(postmaster.Pid())
	if err != nil {
		return err
	}
	for _, child := range children {
		_ = syscall.Kill(child, syscall.SIGKILL) // the child may have exited
	}

	return process.AwaitEnd(ctx, children...)
}

// These constants limit the retries of runAfterCrash. Retries are needed after a crash, because PostgreSQL refuses
// to start until all processes of the crashed server have exited. An immediate shutdown can take 5 s.
const (
	restartAttempts = 60
	restartBackoff  = 100 * time.Millisecond
)

// Restart shuts the server down if it runs, and starts it with the same address and data.
// It returns when the server answers.
func (s *Server) Restart(ctx context.Context) error {
	s.lifecycle.Lock()
	defer s.lifecycle.Unlock()

	if s.isExternal() {
		return errExternal
	}
	if s.isClosed() {
		return errClosed
	}

	// Stop the old server. Ignore all errors except a shutdown timeout: the other errors only say how the old server
	// exited, for example that a test killed it.
	if err := s.stop(ctx, fastShutdown); errors.Is(err, process.ErrKilled) {
		return err
	}

	return s.runAfterCrash(ctx)
}

// runAfterCrash starts the postmaster, and retries if the postmaster exits during its start.
func (s *Server) runAfterCrash(ctx context.Context) error {
	for attempt := 1; ; attempt++ {
		if _, err := s.run(ctx); attempt == restartAttempts || !errors.Is(err, process.ErrExited) {
			return err
		}

		select {
		case <-time.After(restartBackoff):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// Set changes a setting with ALTER SYSTEM, and returns when new sessions use the value.
// Open sessions use the value from their next statement on. The change survives a restart.
func (s *Server) Set(ctx context.Context, name, value string) error {
	return wrap(s.alterSystem(ctx, "SET "+pgx.Identifier{name}.Sanitize()+" = "+quoteLiteral(value)), "setting %s", name)
}

// Reset undoes [Server.Set].
func (s *Server) Reset(ctx context.Context, name string) error {
	return wrap(s.alterSystem(ctx, "RESET "+pgx.Identifier{name}.Sanitize()), "resetting %s", name)
}

func (s *Server) alterSystem(ctx context.Context, clause string) error {
	if s.isExternal() {
		return errExternal
	}

	ctx, cancel := context.WithTimeout(ctx, statementTimeout)
	defer cancel()

	// PostgreSQL reloads its configuration asynchronously. To wait for the reload, poll the time of the last reload
	// until that time advances.
	const loadTime = "SELECT pg_conf_load_time()"
	before, err := queryValue[time.Time](ctx, s.localURL.String(), loadTime)
	if err != nil {
		return err
	}

	for _, sql := range []string{"ALTER SYSTEM " + clause, "SELECT pg_reload_conf()"} {
		if err := s.exec(ctx, sql); err != nil {
			return err
		}
	}

	return process.Poll(ctx, func() (bool, error) {
		loaded, err := queryValue[time.Time](ctx, s.localURL.String(), loadTime)
		return loaded.After(before), err
	})
}

// fillerFile is the file with which FillDisk occupies the free space.
const fillerFile = "filler"

var errNoDisk = errors.New("the server has no disk of its own: set Options.DiskSize")

// FillDisk occupies all free space on the tmpfs of Options.DiskSize.
// The server frees space when it removes old WAL, so call FillDisk repeatedly to keep the disk full.
func (s *Server) FillDisk() error {
	if s.disk == "" {
		return errNoDisk
	}
	return wrap(fillDisk(filepath.Join(s.disk, fillerFile)), "filling the disk")
}

// FreeDisk undoes [Server.FillDisk]. A server that failed to write its WAL has exited, and needs [Server.Restart].
func (s *Server) FreeDisk() error {
	if s.disk == "" {
		return errNoDisk
	}
	return wrap(os.RemoveAll(filepath.Join(s.disk, fillerFile)), "freeing the disk")
}
