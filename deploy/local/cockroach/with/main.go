// This program runs another command, usually "go test", against a temporary CockroachDB cluster. It starts a cluster
// with one node in each of three regions, runs the command that its arguments name, and then stops the cluster. For
// example:
//
//	go run ./deploy/local/cockroach/with go test ./storage/sqlstore
//
// The program sets the environment variables LIKEWISE_TEST_DATABASE and LIKEWISE_TEST_DATABASE_URL, which make
// Likewise's tests connect to the cluster. When the command has ended, the program prints the version of CockroachDB,
// and lists the tests that were skipped because they need PostgreSQL.
//
// This program exits with the exit status of the command that it ran, or with status 3 if it could not start the
// cluster or the command. "go run" hides that status, because "go run" exits with 1 after any failure. A script that
// needs the exact status must therefore build this program and run the binary:
//
//	go build -o with ./deploy/local/cockroach/with && ./with go test ./storage/sqlstore
package main

import (
	"context"
	"errors"
	"fmt"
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
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM) //nolint:forbidigo // main creates the root context
	status := run(ctx, os.Args[1:])
	stop()
	os.Exit(status) //nolint:forbidigo // main owns the exit code
}

const (
	statusUsage  = 2
	statusNotRun = 3 // likewise also exits with 3 if it cannot start
)

// run starts a CockroachDB cluster, runs the user's command (such as "go test") against the cluster, and returns the
// status with which this program must exit.
func run(ctx context.Context, command []string) int {
	if len(command) == 0 {
		fmt.Fprintln(os.Stderr, "usage: with COMMAND, such as: with go test ./storage/sqlstore")
		return statusUsage
	}

	status, err := runWithCluster(ctx, command)
	if err != nil {
		fmt.Fprintf(os.Stderr, "\nNOT RUN on CockroachDB: %s\n%v\n", strings.Join(command, " "), err)
		return statusNotRun
	}
	return status
}

// closeTimeout is how long this program waits for the CockroachDB cluster to stop. It is also how long the user's
// command may take to exit after SIGINT, before the command is killed.
const closeTimeout = 30 * time.Second

func runWithCluster(ctx context.Context, command []string) (status int, err error) {
	options := cockroach.FromEnvironment()
	options.Regions = []string{"eu", "us", "ap"}
	options.NodesPerRegion = 1
	options.Progress = func(line string) { fmt.Fprintln(os.Stderr, line) }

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
		return 0, fmt.Errorf("creating a temporary folder: %w", err)
	}
	defer os.RemoveAll(dir)

	skippedFile := filepath.Join(dir, "not-run")
	status, err = execute(ctx, command,
		"LIKEWISE_TEST_DATABASE=cockroach",
		"LIKEWISE_TEST_DATABASE_URL="+cluster.URL("defaultdb"),
		"LIKEWISE_TEST_REPORT="+skippedFile)
	if err == nil {
		report(cluster.Describe(), skippedFile)
	}
	return status, err
}

// execute runs the user's command, such as "go test", as a child process, and returns the child's exit status. When ctx
// ends, execute sends the child SIGINT instead of SIGKILL, so that the child can clean up.
func execute(ctx context.Context, command []string, env ...string) (int, error) {
	cmd := exec.CommandContext(ctx, command[0], command[1:]...) //nolint:gosec // running the user's command is this program's purpose
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	cmd.Env = append(os.Environ(), env...)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = closeTimeout

	err := cmd.Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		if exit.ExitCode() < 0 { // a signal killed the command
			return 1, nil
		}
		return exit.ExitCode(), nil
	}
	return 0, err
}

// report prints a description of the database that the tests ran on. It then prints the tests that were skipped because
// they need PostgreSQL. The file at the path skippedFile has one line for each such test.
func report(database, skippedFile string) {
	fmt.Fprintf(os.Stdout, "\nThe database of this run: %s\n", database)

	text, err := os.ReadFile(skippedFile)
	if err != nil {
		return // no test was skipped
	}

	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	fmt.Fprintf(os.Stdout, "Skipped, because they test PostgreSQL only (%d):\n", len(lines))
	for _, line := range lines {
		fmt.Fprintln(os.Stdout, "  "+line)
	}
}
