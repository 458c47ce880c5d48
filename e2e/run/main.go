// Run breaks regions in every way that package fault knows, and says whether the
// promises held.
//
//	go run ./e2e/run list
//	go run ./e2e/run run --seed 7 --scenario 'kill*'
//	go run ./e2e/run soak --duration 10m
//
// Its exit status is 0 if all promises held, 1 if one was broken or could not be
// checked, and 2 if it was used wrongly or could not start anything.
//
// It needs Linux, PostgreSQL's server programs, and to be root or a user who may
// make namespaces: it runs itself again in a network namespace of its own, so
// nothing that it does reaches a network of this machine.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/alecthomas/kong"

	"likewise/e2e/harness/netsim"
	"likewise/e2e/suite"
)

func main() {
	os.Exit(start(os.Args[1:])) //nolint:forbidigo // main owns the exit code
}

// The exit status.
const (
	statusRight = 0
	statusWrong = 1
	statusUsage = 2 // or nothing could be started
)

// start runs the command line, in a network of its own if it breaks anything.
func start(args []string) int {
	command, err := parse(args, os.Stdout)
	if err != nil || !command.breaks {
		return command.finish(context.Background(), err) //nolint:forbidigo // here is no caller
	}
	return netsim.RunInNamespace(func() int {
		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM) //nolint:forbidigo // here is no caller
		defer stop()
		context.AfterFunc(ctx, stop) // the second signal ends the process at once
		return command.finish(ctx, nil)
	})
}

// cli is the command line.
type cli struct {
	Run  runCmd  `cmd:"" help:"Run scenarios, and print a row for each."`
	Soak soakCmd `cmd:"" help:"Run scenarios that chance draws, with fresh keys each time, and add them up."`
	List listCmd `cmd:"" help:"List the scenarios, and what must hold in each."`
}

// out is where a command writes.
type out struct{ io.Writer }

// command is a command line that was understood.
type command struct {
	parsed *kong.Context
	breaks bool
}

func parse(args []string, w io.Writer) (command, error) {
	parser, err := kong.New(&cli{}, kong.Name("run"), kong.Writers(w, w), kong.Bind(out{w}), kong.UsageOnError(),
		kong.Description("Breaks regions in every way that there is a scenario of, and says whether the promises held."))
	if err != nil {
		return command{}, err
	}
	parsed, err := parser.Parse(args)
	if err != nil {
		return command{}, err
	}
	return command{parsed: parsed, breaks: parsed.Command() != "list"}, nil
}

// finish runs the command, says an error in one line, and returns the status.
func (c command) finish(ctx context.Context, err error) int {
	if err == nil {
		c.parsed.BindTo(ctx, (*context.Context)(nil))
		err = c.parsed.Run()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "run:", err)
	}
	return statusOf(err)
}

// errWrong says that a promise was broken, or could not be checked.
var errWrong = errors.New("not everything held")

func statusOf(err error) int {
	switch {
	case err == nil:
		return statusRight
	case errors.Is(err, errWrong), errors.Is(err, suite.ErrBroken):
		return statusWrong
	default:
		return statusUsage
	}
}
