package postgres

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"likewise/deploy/local/process"
)

// The subfolders of a private server's folder.
const (
	ClusterFolder = "postgres"
	stagingFolder = "postgres.incomplete"
	socketFolder  = "socket"
)

// maxPrivatePath is the longest path of a private server's folder. macOS allows 103 bytes for a socket's path.
const maxPrivatePath = 103 - len("/socket/.s.PGSQL.5432")

// privateHBA needs no password of the node's role, because only root and the server's account can reach the socket.
const privateHBA = `local likewise likewise_owner trust
local all all scram-sha-256
`

// PrivateURL returns the URL of the database of [StartPrivate]. Its role owns the database, and has no other rights.
func PrivateURL(dir string) string {
	return socketURL(dir, url.User("likewise_owner"), "/likewise").String()
}

func socketURL(dir string, user *url.Userinfo, path string) *url.URL {
	host := strings.ReplaceAll(url.QueryEscape(filepath.Join(dir, socketFolder)), "+", "%20")
	return &url.URL{Scheme: "postgres", User: user, Path: path, RawQuery: "port=5432&host=" + host}
}

// StartPrivate runs a node's own server in subfolders of dir. The server is durable, and listens only on a socket.
// Until ctx ends, each exit of the server causes a call of onExit and a restart. The caller must hold a lock on dir
// until it has called stop.
func StartPrivate(ctx context.Context, dir string, onExit func(error)) (stop func() error, _ error) {
	if len(dir) > maxPrivatePath || strings.Contains(dir, ",") {
		return nil, fmt.Errorf("%s cannot hold PostgreSQL's socket: choose a path of at most %d bytes, without a comma", dir, maxPrivatePath)
	}

	s, err := Start(ctx, Options{
		privateDir:   dir,
		BinDir:       FromEnvironment().BinDir,
		DataDir:      filepath.Join(dir, ClusterFolder),
		StartTimeout: 10 * time.Minute, // crash recovery on a slow disk
	})
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithCancel(ctx)
	var supervisor sync.WaitGroup
	supervisor.Go(func() { s.supervise(ctx, onExit) })

	return func() error {
		cancel()
		supervisor.Wait()
		return s.Close(context.WithoutCancel(ctx))
	}, nil
}

// supervise restarts the server after each exit, until ctx ends.
func (s *Server) supervise(ctx context.Context, onExit func(error)) {
	var restartErr error
	for {
		child := s.child.Load()
		select {
		case <-child.Done():
		case <-ctx.Done():
			return
		}

		onExit(errors.Join(child.Err(), restartErr))

		select {
		case <-time.After(time.Second):
			_, restartErr = s.run(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// initializePrivate runs initdb in a staging folder, and then renames that folder. So a killed first start leaves no
// partial cluster. The staging folder never holds a user's data.
func (s *Server) initializePrivate(ctx context.Context) error {
	if s.data.owner.name == "nobody" { // other services use this account, and could read the data
		return errors.New("PostgreSQL needs an account of its own: run useradd --system postgres")
	}

	s.data.path = filepath.Join(s.options.privateDir, stagingFolder)
	err := process.Poll(ctx, func() (bool, error) {
		// A child of a killed initdb may still create files. If another error leaves files, initdb reports them.
		return !errors.Is(os.RemoveAll(s.data.path), syscall.ENOTEMPTY), nil
	})
	if err != nil {
		return err
	}

	if err := s.data.initialize(ctx, s.programs, s.temp.path, "--data-checksums"); err != nil {
		return err
	}

	err = os.Rename(s.data.path, s.options.DataDir)
	s.data.path = s.options.DataDir
	return err
}

// launchPrivate starts a private server, and creates the node's role and database if they are missing.
func (s *Server) launchPrivate(ctx context.Context) error {
	s.url = socketURL(s.options.privateDir, url.UserPassword(superuser, s.data.password), "/postgres")
	s.localURL = s.url

	socket := dataDir{path: filepath.Join(s.options.privateDir, socketFolder), owner: s.data.owner}
	if err := socket.create(); err != nil {
		return err
	}

	hba := filepath.Join(s.options.privateDir, "pg_hba.conf")
	if err := s.data.owner.writeFile(hba, privateHBA); err != nil {
		return err
	}

	s.options.Settings = map[string]string{
		"listen_addresses":           "",
		"port":                       "5432",
		"unix_socket_directories":    socket.path,
		"unix_socket_permissions":    "0700",
		"hba_file":                   hba,
		"dynamic_shared_memory_type": "mmap", // systemd removes a user's POSIX shared memory at logout
		"log_checkpoints":            "off",  // the log is not rotated
		"log_min_messages":           "log",  // omits the errors of statements, which can quote a user's id
	}
	if err := s.runAfterCrash(ctx); err != nil {
		return err
	}

	for _, sql := range []string{"CREATE ROLE likewise_owner LOGIN", "CREATE DATABASE likewise OWNER likewise_owner TEMPLATE template0"} {
		err := s.exec(ctx, sql)
		if err != nil && !hasCode(err, duplicateObject) && !hasCode(err, duplicateDatabase) {
			return fmt.Errorf("%s: %w", sql, err)
		}
	}
	return nil
}

// removeStaleLocks removes the lock files that would prevent every start after a crash. PostgreSQL reports a file that stays.
// A crash during a start can leave postmaster.pid empty. The socket's lock is redundant: PostgreSQL checks postmaster.pid first.
func (s *Server) removeStaleLocks() {
	pidFile := filepath.Join(s.data.path, "postmaster.pid")
	if info, err := os.Stat(pidFile); err == nil && info.Size() == 0 {
		_ = os.Remove(pidFile)
	}

	_ = os.Remove(filepath.Join(s.options.privateDir, socketFolder, ".s.PGSQL.5432.lock"))
}

// stalePidVariable returns a variable that makes PostgreSQL ignore the process ID of a killed postmaster. That ID may
// belong to a zombie, or to another process after a reboot. Removing postmaster.pid instead would be unsafe: PostgreSQL
// also uses that file to check that no process of the old server is still attached to the shared memory.
func (d *dataDir) stalePidVariable() []string {
	content, _ := os.ReadFile(filepath.Join(d.path, "postmaster.pid")) // missing after a shutdown
	line, _, _ := strings.Cut(string(content), "\n")

	pid, err := strconv.Atoi(line)
	if err != nil || isPostmasterIn(filepath.Dir(d.path), pid) {
		return nil
	}
	return []string{"PG_GRANDPARENT_PID=" + line}
}
