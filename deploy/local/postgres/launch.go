package postgres

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"syscall"
	"time"

	"likewise/deploy/local/process"
)

// launch starts the server for the first time: at its port, or at a free one, and
// at another one if that was lost.
func (s *Server) launch(ctx context.Context) (err error) {
	s.life.Lock()
	defer s.life.Unlock()
	if err := s.prepare(); err != nil {
		return err
	}
	for try := 1; ; try++ {
		if s.port = s.options.Port; s.port == 0 {
			if s.port, err = freePort(ctx); err != nil {
				return err
			}
		}
		s.url, s.local = s.addresses()
		s.version, err = s.run(ctx)
		if err == nil || try == portTries || s.options.Port != 0 || !errors.Is(err, errExited) || portIsFree(ctx, s.port) {
			return err
		}
	}
}

// errExited means that the server ended before it answered.
var errExited = errors.New("the server ended at once")

// run starts the server's process, and returns its version once it answers. The
// caller holds life.
func (s *Server) run(ctx context.Context) (version string, err error) {
	log, err := s.openLog()
	if err != nil {
		return "", err
	}
	defer log.Close()
	child, err := process.Start(process.Spec{
		Path:   s.programs.postgres(),
		Args:   s.arguments(),
		Env:    environment(),
		Output: log,
		User:   s.cluster.owner.credential,
		Within: s.options.Within,
		// Immediate shutdown: the server takes its own children with it.
		OrphanSignal: syscall.SIGQUIT,
	})
	if err != nil {
		return "", err
	}
	s.child.Store(child)
	if version, err = s.awaitAnswer(ctx, child); err != nil {
		_ = child.Stop(context.WithoutCancel(ctx), syscall.SIGQUIT, s.options.StopTimeout)
		return "", fmt.Errorf("starting PostgreSQL in %s: %w\n%s", s.cluster.dir, err, process.Tail(log.Name()))
	}
	return version, nil
}

func (s *Server) openLog() (*os.File, error) {
	if s.options.LogFile == "" {
		return s.cluster.open(logFile, os.O_APPEND)
	}
	log, err := os.OpenFile(s.options.LogFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, fmt.Errorf("opening the server's log: %w", err)
	}
	return log, nil
}

func (s *Server) arguments() []string {
	settings := map[string]string{
		"listen_addresses":        s.options.Host,
		"port":                    strconv.Itoa(s.port),
		"unix_socket_directories": "",
		"max_connections":         strconv.Itoa(s.options.MaxConnections),
		"logging_collector":       "off",
		"log_destination":         "stderr",
		"timezone":                "UTC",
		"log_timezone":            "UTC",
	}
	if s.programs.major >= 13 {
		settings["wal_keep_size"] = strconv.Itoa(keptLog)
	} else {
		settings["wal_keep_segments"] = strconv.Itoa(keptLog / 16) // a segment has 16 MB
	}
	if s.options.DataDir == "" {
		// A server that is killed for good leaves files, which go with the folder.
		settings["dynamic_shared_memory_type"] = "mmap"
	}
	if s.options.Within != nil {
		settings["unix_socket_directories"] = s.socketDir()
	}
	if len(s.options.Networks) > 0 {
		settings["hba_file"] = s.rulesFile()
	}
	maps.Copy(settings, s.options.Durability.settings())
	maps.Copy(settings, s.options.Settings)
	args := []string{"-D", s.cluster.dir}
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		args = append(args, "-c", name+"="+settings[name])
	}
	return args
}

func (d Durability) settings() map[string]string {
	switch d {
	case Volatile:
		return map[string]string{"fsync": "off", "synchronous_commit": "off", "full_page_writes": "off"}
	case CrashSafe:
		// Pages are written in full after a checkpoint, as ever: a kill may tear one.
		return map[string]string{"fsync": "off", "synchronous_commit": "on"}
	default:
		return nil
	}
}

// awaitAnswer asks until the server answers to its password, which no other
// server on that port would.
func (s *Server) awaitAnswer(ctx context.Context, child *process.Process) (version string, err error) {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	var last error
	for {
		select {
		case <-child.Done():
			return "", fmt.Errorf("%w: %w", errExited, child.Err())
		case <-ctx.Done():
			return "", errors.Join(context.Cause(ctx), last)
		case <-tick.C:
		}
		if version, last = readVersion(ctx, s.local.String()); last == nil {
			return version, nil
		}
	}
}
