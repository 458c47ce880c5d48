// With runs a command with a CockroachDB cluster beside it: a node in each of
// three regions, ended with the command.
//
//	go run ./deploy/local/cockroach/with go test ./storage/sqlstore
//
// The command finds the cluster in LIKEWISE_TEST_DATABASE and
// LIKEWISE_TEST_DATABASE_URL. At the end With says on which database the command
// ran, and lists what it said it did not run there.
//
// Its exit status is the command's, or 3 if there is no cluster: then the command
// has not run. Under "go run", as above, every status other than 0 becomes 1, and
// go writes which it was ("exit status 3"); who must tell them apart builds it first:
//
//	go build -o with ./deploy/local/cockroach/with && ./with go test ./storage/sqlstore
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"likewise/deploy/local/cockroach"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM) //nolint:forbidigo // here is no caller
	status := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(status) //nolint:forbidigo // main owns the exit code
}

const (
	statusUsage  = 2
	statusCannot = 3 // as of the likewise command
)

// run starts the cluster, runs the command, and returns the exit status.
func run(ctx context.Context, command []string, out, progress io.Writer) int {
	if len(command) == 0 {
		fmt.Fprintln(progress, "with: say which command, such as: go test ./storage/sqlstore")
		return statusUsage
	}
	status, err := runBeside(ctx, command, out, progress)
	if err != nil {
		fmt.Fprintf(progress, "\nNOT RUN on CockroachDB: %s\n%v\n", strings.Join(command, " "), err)
		return statusCannot
	}
	return status
}

// closeTimeout bounds ending the cluster.
const closeTimeout = 30 * time.Second

func runBeside(ctx context.Context, command []string, out, progress io.Writer) (status int, err error) {
	options := cockroach.FromEnvironment()
	options.Regions, options.NodesPerRegion = []string{"eu", "us", "ap"}, 1
	options.Progress = func(line string) { fmt.Fprintln(progress, line) }
	cluster, err := cockroach.Start(ctx, options)
	if err != nil {
		return 0, err
	}
	defer func() {
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
		defer cancel()
		err = errors.Join(err, cluster.Close(closing))
	}()
	dir, err := os.MkdirTemp("", "likewise-report-")
	if err != nil {
		return 0, fmt.Errorf("making a temporary folder: %w", err)
	}
	defer os.RemoveAll(dir)
	notRun := filepath.Join(dir, "not-run")
	status, err = execute(ctx, command, out, progress,
		"LIKEWISE_TEST_DATABASE=cockroach",
		"LIKEWISE_TEST_DATABASE_URL="+cluster.URL("defaultdb"),
		"LIKEWISE_TEST_REPORT="+notRun)
	if err == nil {
		report(out, cluster.Describe(), notRun)
	}
	return status, err
}

// execute runs the command and returns its exit status. An interrupt reaches it
// as such, so that it can clean up.
func execute(ctx context.Context, command []string, out, progress io.Writer, env ...string) (int, error) {
	cmd := exec.CommandContext(ctx, command[0], command[1:]...) //nolint:gosec // to run what it is told is its job
	cmd.Stdout, cmd.Stderr = out, progress
	cmd.Env = append(os.Environ(), env...)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = closeTimeout
	err := cmd.Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		if exit.ExitCode() < 0 { // by a signal
			return 1, nil
		}
		return exit.ExitCode(), nil
	}
	return 0, err
}

// report says on what the command ran, and what it left out.
func report(out io.Writer, database, notRun string) {
	fmt.Fprintf(out, "\nThe database of this run: %s\n", database)
	text, err := os.ReadFile(notRun)
	if err != nil {
		return // nothing was left out
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	fmt.Fprintf(out, "Not run there, because it is about PostgreSQL (%d):\n", len(lines))
	for _, line := range lines {
		fmt.Fprintln(out, "  "+line)
	}
}
