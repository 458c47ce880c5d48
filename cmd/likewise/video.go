package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"likewise/cmd/likewise/internal/demo"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/auth"
)

type videoCmd struct {
	Video string `arg:"" help:"The video's id."`
	State string `arg:"" enum:"active,disabled,deleted" help:"active: takes reactions. disabled: takes none and shows those that it has. deleted: takes none and shows none."`

	serverFlags
	Token string `placeholder:"JWT" help:"A bearer token with the scope likewise:admin, for a server that is no demo. Better given in the environment."`
}

func (*videoCmd) Help() string {
	return `Once it has answered, no node of any region takes a reaction that the state forbids. A deleted video comes back by active, with the reactions that it had, for 7 days (the nodes' --deleted-retention). After that time, nodes remove its reactions.

Example, while a demo runs:
  likewise video cat disabled
Example for another server, at the address of a node's --ops-listen:
  LIKEWISE_TOKEN=… likewise video cat deleted --addr 127.0.0.1:8180`
}

func (c *videoCmd) Run(ctx context.Context, std streams) error {
	token, err := c.token()
	if err != nil {
		return err
	}
	server := c.serverFlags
	if server.Addr, err = c.url(func(r demo.RegionState) []string { return r.OpsAddrs }); err != nil {
		return err
	}
	reply, err := call(ctx, server, token, likewisev1connect.NewAdminServiceClient, &likewisev1.SetVideoStateRequest{
		VideoId: c.Video,
		State:   likewisev1.VideoState(likewisev1.VideoState_value[strings.ToUpper(c.State)]),
	}, likewisev1connect.AdminServiceClient.SetVideoState)
	if err != nil {
		return err
	}
	if c.JSON {
		return printReply(std.out, reply)
	}
	fmt.Fprintln(std.out, stateText(c.Video, reply))
	return nil
}

// token returns the bearer token to send: that of an administrator.
func (c *videoCmd) token() (string, error) {
	switch {
	case c.Token != "":
		return c.Token, nil
	case c.Addr != "":
		return "", usage(wrongf("token", "is missing: --addr needs one with the scope %s; \"likewise token --user U --scope %s\" prints one, with LIKEWISE_JWT_SECRET or --dev-secret", auth.ScopeAdmin, auth.ScopeAdmin))
	default:
		return mint("token", auth.Claims{Subject: "operator", Scopes: []string{auth.ScopeAdmin}}, time.Hour)
	}
}

func stateText(video string, reply *likewisev1.SetVideoStateResponse) string {
	if !reply.GetChanged() {
		return fmt.Sprintf("%s: %s already", video, reply.GetState())
	}
	return fmt.Sprintf("%s: %s (was %s)", video, reply.GetState(), reply.GetPreviousState())
}
