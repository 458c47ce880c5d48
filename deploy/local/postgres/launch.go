package postgres

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"likewise/deploy/local/loopback"
	"likewise/deploy/local/process"
)

// keptWALMegabytes is how much old WAL a primary keeps, so that a disconnected standby can catch up. A replication slot
// would also keep the WAL, but would fill the disk if the standby never returned.
const keptWALMegabytes = 512

// launch chooses the server's addresses, and starts the server for the first time.
func (s *Server) launch(ctx context.Context) (err error) {
	if s.options.Port == 0 {
		if s.options.Port, err = loopback.FreePort(ctx, s.options.Host); err != nil {
			return err
		}
	}

	user := url.UserPassword(superuser, s.data.password)
	port := strconv.Itoa(s.options.Port)
	s.url = &url.URL{
		Scheme:   "postgres",
		User:     user,
		Host:     net.JoinHostPort(s.options.Host, port),
		Path:     "/postgres",
		RawQuery: "sslmode=disable",
	}

	s.localURL = s.url
	if s.options.Within != nil {
		query := url.Values{"host": {s.socketDir()}, "port": {port}, "sslmode": {"disable"}}
		s.localURL = &url.URL{Scheme: "postgres", User: user, Path: "/postgres", RawQuery: query.Encode()}
		if err := s.data.owner.mkdir(s.socketDir()); err != nil {
			return err
		}
	}

	if err := s.data.owner.writeFile(s.hbaFile(), s.hbaRules()); err != nil {
		return err
	}

	s.version, err = s.run(ctx)
	return err
}

func (s *Server) socketDir() string { return filepath.Join(s.temp.path, "socket") }
func (s *Server) hbaFile() string   { return filepath.Join(s.temp.path, "pg_hba.conf") }

// hbaRules returns a pg_hba.conf that admits clients and standbys with a password.
// They may connect from this machine or from Options.Networks.
func (s *Server) hbaRules() string {
	var rules strings.Builder
	for _, database := range []string{"all", "replication"} {
		fmt.Fprintf(&rules, "local %s all scram-sha-256\n", database)
		for _, network := range append([]netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}, s.options.Networks...) {
			fmt.Fprintf(&rules, "host %s all %s scram-sha-256\n", database, network.Masked())
		}
	}
	return rules.String()
}

// run starts the postmaster, waits until it answers, and returns its version.
func (s *Server) run(ctx context.Context) (version string, err error) {
	log, err := s.openLog()
	if err != nil {
		return "", fmt.Errorf("opening the server's log: %w", err)
	}
	defer log.Close()

	if s.options.privateDir != "" {
		s.removeStaleLocks()
	}

	child, err := process.Start(process.Spec{
		Path:         s.programs.path("postgres"),
		Args:         s.arguments(),
		Env:          append(environment(), s.data.stalePidVariable()...),
		Output:       log,
		User:         s.data.owner.credential,
		Within:       s.options.Within,
		OrphanSignal: immediateShutdown, // unlike SIGKILL, this signal also ends the postmaster's children
	})
	if err != nil {
		return "", err
	}
	s.child.Store(child)

	ctx, cancel := context.WithTimeoutCause(ctx, s.options.StartTimeout, errStartTimeout)
	defer cancel()
	err = child.AwaitReady(ctx, func() (err error) {
		version, err = readVersion(ctx, s.localURL.String())
		return err
	})
	if err != nil {
		_ = child.Stop(context.WithoutCancel(ctx), immediateShutdown, stopTimeout)
		return "", fmt.Errorf("starting PostgreSQL in %s: %w\n%s", s.data.path, err, process.Tail(log.Name()))
	}

	return version, nil
}

func (s *Server) openLog() (*os.File, error) {
	if s.options.LogFile == "" {
		return s.data.openAppend(logFile)
	}
	return os.OpenFile(s.options.LogFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
}

// arguments returns the command-line arguments of the postmaster, PostgreSQL's main process. The flag -D must come
// first, because [isPostmasterIn] looks for the data folder at that position of a process's command line.
func (s *Server) arguments() []string {
	settings := map[string]string{
		"listen_addresses":        s.options.Host,
		"port":                    strconv.Itoa(s.options.Port),
		"unix_socket_directories": "",
		"hba_file":                s.hbaFile(),
		"max_connections":         strconv.Itoa(s.options.MaxConnections),
		"logging_collector":       "off",
		"log_destination":         "stderr",
		"timezone":                "UTC",
		"log_timezone":            "UTC",
	}

	switch {
	case s.options.privateDir != "": // a private server has no standby, so it keeps no extra WAL
	case s.programs.major >= 13:
		settings["wal_keep_size"] = strconv.Itoa(keptWALMegabytes)
	default:
		settings["wal_keep_segments"] = strconv.Itoa(keptWALMegabytes / 16) // a segment has 16 MB
	}
	if s.options.DataDir == "" {
		// Avoid leaking shared memory when the server is killed. With "mmap", PostgreSQL keeps its dynamic shared
		// memory in files in the temporary data folder, so removing that folder frees the memory.
		settings["dynamic_shared_memory_type"] = "mmap"
	}
	if s.options.Within != nil {
		settings["unix_socket_directories"] = s.socketDir()
	}

	maps.Copy(settings, s.options.Durability.settings())
	maps.Copy(settings, s.options.Settings)

	args := []string{"-D", s.data.path}
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		args = append(args, "-c", name+"="+settings[name])
	}
	return args
}

// environment returns the environment for PostgreSQL's programs. It omits the caller's
// PG variables, which would change the programs' behavior, and selects English messages.
// It also omits Likewise's variables, because PostgreSQL's account must not read the node's secrets.
func environment() []string {
	env := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "PG") || strings.HasPrefix(v, "LIKEWISE_") })
	return append(env, "LC_ALL=C")
}
