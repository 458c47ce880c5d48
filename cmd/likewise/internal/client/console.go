package client

import (
	"context"
	"fmt"
	"strings"

	"connectrpc.com/connect"

	"likewise/cmd/likewise/internal/cli"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/auth"
	"likewise/regions/console"
)

// Console is the command "console".
type Console struct {
	Admin string `default:"operator" placeholder:"NAME" help:"Act as this administrator, unless --token is given. The node's audit log records the name."`
	cli.NodeFlags
}

// Help implements kong.HelpProvider.
func (*Console) Help() string {
	return `The console is a web page on the node's --ops-listen address. Keep the link secret: it holds a token with the scopes
likewise:admin and likewise:changes, which lasts an hour.

Example:
  likewise console`
}

// Run prints the console's link, unless the node refuses the link's token.
func (c *Console) Run(ctx context.Context, std cli.Streams) error {
	node, err := c.Connect(cli.OpsPort, c.Admin, auth.ScopeAdmin, auth.ScopeChanges)
	if err != nil {
		return err
	}
	defer node.Close()

	// --data gives the address [::] for a node that listens on all interfaces. Browsers refuse that address.
	base := strings.Replace(node.URL, "//[::]:", "//127.0.0.1:", 1)

	// The node checks the token, and then rejects this empty request. So the check also works while the database is down.
	_, err = cli.Call(ctx, node, adminService(node).VerifyVideo, &likewisev1.VerifyVideoRequest{})
	if connect.CodeOf(err) == connect.CodeUnauthenticated {
		return fmt.Errorf("%w. If the node has only a key set, open %s and paste a token of your issuer with the scopes %s and %s",
			err, base+console.Path, auth.ScopeAdmin, auth.ScopeChanges)
	}
	if err != nil && connect.CodeOf(err) != connect.CodeInvalidArgument {
		return err
	}

	token, err := node.Token()
	if err != nil {
		return err
	}

	if port, ok := strings.CutPrefix(base, "http://127.0.0.1:"); ok {
		fmt.Fprintf(std.Err, "If your browser is on another machine, first run there: ssh -N -L %[1]s:127.0.0.1:%[1]s THIS-SERVER\n", port)
	}

	_, err = fmt.Fprintln(std.Out, console.Link(base, token))
	return err
}
