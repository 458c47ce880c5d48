package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"likewise/cmd/likewise/internal/demo"
	"likewise/cmd/likewise/internal/relay"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/auth"
)

// streamFlags are the flags that the commands changes and relay share.
type streamFlags struct {
	Cause []string `placeholder:"CAUSE" help:"Keep only changes with these causes: user, import, erasure, cleanup, admin. Default: all."`
	Slots string   `default:"0-255" help:"Read only this range of slots, so that several readers share the work. Default ${default}."`

	Addr      string   `placeholder:"ADDR" help:"Call this --ops-listen address of a node: host:port or https://host:port. Default: a node of the running demo."`
	CA        string   `name:"ca" placeholder:"FILE" type:"path" help:"Trust these PEM certificates for an https:// node. Default: the CAs that this machine trusts."`
	TokenFile string   `placeholder:"FILE" type:"path" help:"Read a token with the scope likewise:changes from this file before each call."`
	Token     string   `placeholder:"JWT" help:"Send this token, unless --token-file is set. Give it in the environment."`
	JWTSecret string   `name:"jwt-secret" placeholder:"SECRET" help:"Sign tokens with the nodes' secret, unless a token is given. Give it in the environment."`
	DevSecret bool     `help:"Sign tokens with the development secret. Not needed without --addr."`
	Issuer    string   `name:"jwt-issuer" placeholder:"ISS" help:"Put this claim iss into signed tokens."`
	Audience  []string `name:"jwt-audience" placeholder:"AUD" help:"Put this claim aud into signed tokens."`
}

func (f *streamFlags) checkStream(from string) error {
	_, fromErr := f.position(from)
	_, causeErr := f.causes()
	errs := []error{fromErr, causeErr, serverFlags{Addr: f.Addr, CA: f.CA}.check(), checkSecretLength(f.JWTSecret)}
	if _, _, ok := parseSlots(f.Slots); !ok {
		errs = append(errs, wrongf("slots", "want a range within 0-255, such as 0-127, have %q", f.Slots))
	}
	if f.DevSecret && f.JWTSecret != "" {
		errs = append(errs, twoSecrets())
	}
	if f.Addr != "" && f.TokenFile+f.Token+f.JWTSecret == "" && !f.DevSecret {
		errs = append(errs, wrongf("jwt-secret", "is missing: set LIKEWISE_JWT_SECRET to the nodes' secret, or give --token-file with the scope %s", auth.ScopeChanges))
	}
	return gather(errs...)
}

// position returns the position that the flag --from names.
func (f *streamFlags) position(from string) (relay.Position, error) {
	first, last, _ := parseSlots(f.Slots)
	slots := fmt.Sprintf("%d-%d", first, last)
	if from == "oldest" {
		return relay.Position{Slots: slots}, nil
	}
	if from == "now" {
		return relay.Position{Slots: slots, Time: time.Now(), Now: true}, nil
	}
	if age, err := time.ParseDuration(from); err == nil && age >= 0 {
		return relay.Position{Slots: slots, Time: time.Now().Add(-age)}, nil
	}
	if at, err := time.Parse(time.RFC3339, from); err == nil {
		return relay.Position{Slots: slots, Time: at}, nil
	}
	return relay.Position{}, wrongf("from", "want now, oldest, an age in hours such as 48h, or a time with a zone such as 2026-12-01T00:00:00Z, have %q", from)
}

func (f *streamFlags) causes() (causes []likewisev1.Cause, _ error) {
	for _, name := range f.Cause {
		cause := likewisev1.Cause(likewisev1.Cause_value[strings.ToUpper(name)])
		if cause == likewisev1.Cause_CAUSE_UNSPECIFIED {
			return nil, wrongf("cause", "want user, import, erasure, cleanup or admin, have %q", name)
		}
		causes = append(causes, cause)
	}
	return causes, nil
}

// token returns the bearer token for one call. It reads --token-file each time, so that another program can renew the token.
func (f *streamFlags) token() (string, error) {
	switch {
	case f.TokenFile != "":
		token, err := os.ReadFile(f.TokenFile)
		return strings.TrimSpace(string(token)), refused("token-file", err)
	case f.Token != "":
		return f.Token, nil
	default:
		claims := auth.Claims{Scopes: []string{auth.ScopeChanges}, Issuer: f.Issuer, Audience: f.Audience}
		return auth.IssueToken([]byte(cmp.Or(f.JWTSecret, devSecret)), claims, time.Hour)
	}
}

// newReader returns a reader for flags that checkStream has accepted. It sets f.Addr to the node's URL.
// The reader's connections close when ctx ends.
func (f *streamFlags) newReader(ctx context.Context, from string, log *zap.Logger) (_ *relay.Reader, err error) {
	if _, err := f.token(); err != nil {
		return nil, usage(err)
	}
	if f.Addr, err = (serverFlags{Addr: f.Addr}).url(func(r demo.RegionState) []string { return r.OpsAddrs }); err != nil {
		return nil, err
	}
	transport, err := newTransport(f.CA)
	if err != nil {
		return nil, err
	}
	transport.HTTP2 = &http.HTTP2Config{SendPingTimeout: callTimeout} // otherwise retries would reuse a dead connection
	context.AfterFunc(ctx, transport.CloseIdleConnections)
	client := likewisev1connect.NewChangeServiceClient(&http.Client{Transport: transport, Timeout: callTimeout}, f.Addr)
	reader := &relay.Reader{Client: client, Token: f.token, Log: log}
	reader.Position, _ = f.position(from)
	reader.Causes, _ = f.causes()
	return reader, nil
}

// explainCall adds advice and an exit status to the error of a call. It returns other errors unchanged.
func (f *streamFlags) explainCall(err error) error {
	switch failed, ok := errors.AsType[*connect.Error](err); {
	case !ok:
		return err
	case failed.Code() == connect.CodeUnimplemented:
		return usage(wrongf("addr", "%s does not serve changes: give the address of a node's --ops-listen", f.Addr))
	case failed.Code() == connect.CodeUnauthenticated && f.TokenFile+f.Token == "":
		return usage(wrongf("jwt-secret", "%s refuses the signed token: give the node's secret, --jwt-issuer and --jwt-audience", f.Addr))
	default:
		return explain(f.Addr, err)
	}
}

type changesCmd struct {
	From   string `default:"oldest" help:"Start at now, oldest, an age such as 1h, or an RFC 3339 time. An age or a time may add a few earlier changes. Default ${default}."`
	Follow bool   `help:"Wait for new changes, and retry while the node is unreachable."`
	streamFlags
}

func (*changesCmd) Help() string {
	return `Print one change on each line, until the end of the log. The changes of one video and user are in order. Use "likewise relay" to continue after a restart.

Example, while a demo runs:
  likewise changes --from 1h --follow`
}

// check implements checker.
func (c *changesCmd) check() error { return c.checkStream(c.From) }

func (c *changesCmd) Run(ctx context.Context, std streams) error {
	reader, err := c.newReader(ctx, c.From, newLogger(std.err, "console", "info"))
	if err != nil {
		return err
	}
	if err := c.print(ctx, reader, std.out); !c.Follow || ctx.Err() == nil {
		return c.explainCall(err)
	}
	return nil // Ctrl-C is the normal end of --follow
}

func (c *changesCmd) print(ctx context.Context, reader *relay.Reader, out io.Writer) error {
	next := reader.Read
	if c.Follow {
		next = reader.Next
	}
	lines := bufio.NewWriter(out)
	for c.Follow || !reader.CaughtUp {
		changes, err := next(ctx)
		if err != nil {
			return err
		}
		for _, change := range changes {
			line, err := relay.Marshal(change)
			if err != nil {
				return err
			}
			fmt.Fprintf(lines, "%s\n", line)
		}
		if err := lines.Flush(); err != nil {
			return fmt.Errorf("print changes: %w", err)
		}
	}
	return nil
}
