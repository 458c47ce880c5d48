package postgres

import (
	"bytes"
	"context"
	"fmt"
	"net/url"
	"os/exec"
	"path/filepath"
)

// Dump returns an archive of a database, made by pg_dump. It is for fault tests.
func (s *Server) Dump(ctx context.Context, database string) ([]byte, error) {
	return s.runClient(ctx, "pg_dump", database, nil, "--format=custom")
}

// Restore runs "pg_restore --clean" with further flags on an archive from Dump.
func (s *Server) Restore(ctx context.Context, database string, archive []byte, flags ...string) error {
	_, err := s.runClient(ctx, "pg_restore", database, archive, append([]string{"--clean"}, flags...)...)
	return err
}

// runClient runs a client program from the server's folder and returns its output.
func (s *Server) runClient(ctx context.Context, program, database string, input []byte, args ...string) ([]byte, error) {
	if s.child.Load() == nil {
		return nil, ErrNotOurs
	}
	address := *s.local
	address.User = url.User(superuser) // a command line must not show the password
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, filepath.Join(s.programs.dir, program), append(args, "--dbname="+of(&address, database))...)
	// A restore in one transaction deadlocks with running nodes. With this timeout,
	// the nodes' statements end first; see deploy/README.md.
	cmd.Env = append(environment(), "PGPASSWORD="+s.cluster.password, "PGOPTIONS=-c deadlock_timeout=30s")
	cmd.Stdin, cmd.Stderr = bytes.NewReader(input), &stderr
	output, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("running %s: %w\n%s", program, err, &stderr)
	}
	return output, nil
}
