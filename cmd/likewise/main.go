// Command likewise is the one binary of Likewise: a node, the tools around it,
// and a demo of three regions on one machine.
package main

import (
	"context"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"

	"github.com/alecthomas/kong"

	"likewise/cmd/likewise/internal/admin"
	"likewise/cmd/likewise/internal/capacity"
	"likewise/cmd/likewise/internal/cli"
	"likewise/cmd/likewise/internal/client"
	"likewise/cmd/likewise/internal/demo"
	"likewise/cmd/likewise/internal/relay"
	"likewise/cmd/likewise/internal/server"
)

const description = `Count likes and dislikes in several regions, and prove the counts.

Try it: "likewise demo" starts three regions on this machine. While it runs:

  likewise set cat like --user alice
  likewise counts cat --region ap
  likewise verify --all

Exit status: 0 success, 1 refused or counts differ, 2 wrong usage, 3 failure.`

// commands is the grammar of the command line. Each field's type holds the flags of a command.
type commands struct {
	Demo demo.Command `cmd:"" group:"Try it:" help:"Run three regions on this machine."`

	Set     client.Set     `cmd:"" group:"Call a node:" help:"Set a user's reaction to a video."`
	Get     client.Get     `cmd:"" group:"Call a node:" help:"Print a user's reaction to a video."`
	Counts  client.Counts  `cmd:"" group:"Call a node:" help:"Print the counts of videos."`
	Top     client.Top     `cmd:"" group:"Call a node:" help:"List the most liked or most disliked videos."`
	Video   client.Video   `cmd:"" group:"Call a node:" help:"Show, list, disable, enable, delete or merge videos."`
	Changes client.Changes `cmd:"" group:"Call a node:" help:"Print the changes of reactions as JSON lines."`
	Console client.Console `cmd:"" group:"Call a node:" help:"Print a link to the web page that shows and manages the likes."`
	Token   client.Token   `cmd:"" group:"Call a node:" help:"Sign a bearer token."`

	Serve       server.Serve       `cmd:"" group:"Run nodes:" help:"Run a node."`
	Migrate     server.Migrate     `cmd:"" group:"Run nodes:" help:"Create or upgrade the tables."`
	Topology    server.Topology    `cmd:"" group:"Run nodes:" help:"Show or change the regions and the counting mode."`
	Status      server.Status      `cmd:"" group:"Run nodes:" help:"Show the nodes, the database and their problems."`
	Healthcheck server.Healthcheck `cmd:"" group:"Run nodes:" help:"Check that a node is healthy."`
	Relay       relay.Command      `cmd:"" group:"Run nodes:" help:"Deliver every change to Kafka or to a webhook."`
	Resend      relay.Resend       `cmd:"" group:"Run nodes:" help:"Send the events of a relay's dead-letter file again."`

	Verify    admin.Verify    `cmd:"" group:"Manage data:" help:"Compare counts with a recount of the reactions."`
	Reconcile admin.Reconcile `cmd:"" group:"Manage data:" help:"Find and repair wrong counts."`
	Repairs   admin.Repairs   `cmd:"" group:"Manage data:" help:"List the repairs of counts."`
	Import    admin.Import    `cmd:"" group:"Manage data:" help:"Import reactions from CSV or JSON lines."`
	Export    admin.Export    `cmd:"" group:"Manage data:" help:"Export all reactions, or all counts."`
	Restore   admin.Restore   `cmd:"" group:"Manage data:" help:"Replace all data by a backup of pg_dump."`
	User      userCommands    `cmd:"" group:"Manage data:" help:"Clear, merge, erase or export one user's data."`
	Clear     client.Clear    `cmd:"" group:"Manage data:" help:"Clean up after an attack, or undo a clear."`

	Capacity capacity.Command `cmd:"" group:"Plan:" help:"Compute the load, nodes and storage for a site."`
	SQL      admin.SQL        `cmd:"" name:"sql" group:"Plan:" help:"Print every SQL statement that a node can send."`

	Version    cli.Version    `cmd:"" group:"Other:" help:"Print the version."`
	Completion cli.Completion `cmd:"" group:"Other:" help:"Print a script for shell completion."`
}

// userCommands is the command "user". Only erase connects to the database; the other subcommands call a node.
type userCommands struct {
	Export client.UserExport `cmd:"" help:"List a user's reactions, newest first."`
	Clear  client.UserClear  `cmd:"" help:"Remove all reactions of a user, or one."`
	Merge  client.UserMerge  `cmd:"" help:"Move a user's reactions to another account."`
	Erase  admin.UserErase   `cmd:"" help:"Undo a user's reactions, and let the user's id expire."`
}

func parserOptions() []kong.Option { return []kong.Option{kong.Description(description)} }

// run runs one command line and returns its exit status.
func run(ctx context.Context, args []string, std cli.Streams) int {
	return cli.Run(ctx, &commands{}, args, std, parserOptions()...)
}

func main() {
	// A write to a closed pipe must return an error and not kill the process, so that the command can stop its child processes.
	signal.Ignore(syscall.SIGPIPE)

	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(300) // saves CPU; a node lowers the value while clients hold much memory
	}

	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // under nohup, the process must outlive its terminal
		signals = append(signals, syscall.SIGHUP)
	}

	ctx, stop := signal.NotifyContext(context.Background(), signals...) //nolint:forbidigo // the root
	// The first signal cancels ctx. The second signal kills the process.
	context.AfterFunc(ctx, stop)

	code := run(ctx, os.Args[1:], cli.Streams{Out: os.Stdout, Err: os.Stderr})
	stop()
	os.Exit(code)
}
