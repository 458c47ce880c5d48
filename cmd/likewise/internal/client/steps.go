package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"likewise/cmd/likewise/internal/cli"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/auth"
	"likewise/storage"
)

// stepRetryTime is how long a command repeats a failed step. It is long enough for a node to restart.
const stepRetryTime = time.Minute

type adminClient = likewisev1connect.AdminServiceClient

func adminService(node *cli.Node) adminClient {
	return likewisev1connect.NewAdminServiceClient(node, node.URL)
}

// adminFlags holds the flags of the commands that call AdminService.
type adminFlags struct {
	// The flag is not named --user, because "clear undo --user alice" would seem to select alice's reactions.
	Admin string `default:"operator" placeholder:"NAME" help:"Act as this administrator, unless --token is given. The node's audit log records the name."`
	JSON  bool   `name:"json" help:"Print JSON."`
	cli.NodeFlags
}

func (f adminFlags) dial() (*cli.Node, error) {
	return f.Connect(cli.OpsPort, f.Admin, auth.ScopeAdmin)
}

// stepReply is the reply to one step of a stepwise call.
type stepReply interface {
	proto.Message
	GetContinuationToken() string
}

// runSteps calls a stepwise method until the operation is complete, and prints the sum of the replies. It also prints
// that sum after an interruption, so that the operator learns the id of an incomplete clear.
func runSteps[Req proto.Message, Reply stepReply](
	ctx context.Context, std cli.Streams, flags adminFlags,
	method func(adminClient, context.Context, Req) (Reply, error), req Req, printText func(total Reply),
) (total Reply, _ error) {
	node, err := flags.dial()
	if err != nil {
		return total, err
	}
	defer node.Close()

	service := adminService(node)
	step := func() (Reply, error) {
		reply, err := method(service, ctx, req) // the node's HTTP client has a timeout
		return reply, node.Explain(err)
	}

	total, err = step() // without a retry, so that a wrong address fails at once
	if err != nil {
		return total, err
	}

	progress := cli.NewProgress(std, "steps", -1)
	tokenField := req.ProtoReflect().Descriptor().Fields().ByName("continuation_token")

	for total.GetContinuationToken() != "" {
		progress.Add(1)
		req.ProtoReflect().Set(tokenField, protoreflect.ValueOf(total.GetContinuationToken()))

		reply, stepErr := retryStep(ctx, std, step)
		if stepErr != nil {
			err = fmt.Errorf("the result is incomplete, so repeat the command: %w", stepErr)
			break
		}
		addReply(total.ProtoReflect(), reply.ProtoReflect())
	}
	progress.Clear()

	if flags.JSON {
		return total, cmp.Or(err, cli.PrintJSON(std.Out, total))
	}

	printText(total)
	return total, err
}

// retryStep repeats a step while the node is unreachable, failing or overloaded.
func retryStep[Reply any](ctx context.Context, std cli.Streams, step func() (Reply, error)) (Reply, error) {
	began := time.Now()

	for {
		reply, err := step()
		temporary := cli.StatusOf(err) == cli.StatusFailed || connect.CodeOf(err) == connect.CodeResourceExhausted
		if !temporary || time.Since(began) > stepRetryTime {
			return reply, err
		}

		if !storage.Sleep(ctx, 2*time.Second) {
			return reply, errors.New("interrupted")
		}
		fmt.Fprintln(std.Err, "repeating a step, so the totals may be too low:", err)
	}
}

// addReply adds a reply's numbers to total, appends its lists, and copies its texts.
func addReply(total, reply protoreflect.Message) {
	fields := reply.Descriptor().Fields()

	for i := range fields.Len() {
		field := fields.Get(i)
		value := reply.Get(field)

		switch {
		case field.IsList():
			for j := range value.List().Len() {
				total.Mutable(field).List().Append(value.List().Get(j))
			}
		case field.Kind() == protoreflect.Int64Kind:
			total.Set(field, protoreflect.ValueOf(total.Get(field).Int()+value.Int()))
		case field.Kind() == protoreflect.StringKind:
			total.Set(field, value)
		}
	}
}

// checkLeft returns an error if a clear or a merge has left reactions.
func checkLeft(left int64, why string) error {
	if left == 0 {
		return nil
	}
	return cli.WithStatus(cli.StatusRefused, fmt.Errorf("left %s: %s", cli.Plural(left, "reaction"), why))
}
