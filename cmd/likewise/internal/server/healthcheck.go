package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"time"

	"likewise/cmd/likewise/internal/cli"
)

// healthcheckTimeout is long, because a container runtime sets its own timeout.
const healthcheckTimeout = 30 * time.Second

// Healthcheck is the command "likewise healthcheck".
type Healthcheck struct {
	Listen  string `env:"LIKEWISE_LISTEN" placeholder:"ADDR" help:"Call the node at this address, which is the value of serve's --listen. Default: as for serve."`
	Domain  string `env:"LIKEWISE_DOMAIN" placeholder:"NAME" help:"Use TLS and port 443 if this flag is set, as serve does."`
	TLSCert string `name:"tls-cert" env:"LIKEWISE_TLS_CERT" placeholder:"FILE" help:"Use TLS if this flag is set, as serve does. The file is not read."`
}

// Help implements kong.HelpProvider.
func (*Healthcheck) Help() string {
	return `Call /healthz of a node on this machine, as a container's health check. Print nothing and exit with 0 if the
node serves, or else exit with 1. The command reads the node's environment variables, but not its --config file.

Example:
  likewise healthcheck`
}

// Run gives every failure the exit status 1, because Docker reserves the status 2.
func (c *Healthcheck) Run(ctx context.Context) error {
	return cli.WithStatus(cli.StatusRefused, c.check(ctx))
}

func (c *Healthcheck) check(ctx context.Context) error {
	host, port, err := net.SplitHostPort(cmp.Or(c.Listen, defaultListen(c.Domain)))
	if err != nil {
		return cli.FlagErrorf("listen", "want host:port, have %q", c.Listen)
	}
	if isAllInterfaces(host) {
		host = "127.0.0.1" // a listener on [::] also accepts IPv4
	}

	scheme := "http://"
	if c.TLSCert != "" || c.Domain != "" {
		scheme = "https://"
	}

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+net.JoinHostPort(host, port)+"/healthz", http.NoBody)
	if err != nil {
		return cli.WrapFlag("listen", err)
	}

	// The certificate names the public host, not this address.
	unverified := &tls.Config{InsecureSkipVerify: true} //nolint:gosec // the call carries no secret
	client := &http.Client{Timeout: healthcheckTimeout, Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: unverified}}

	resp, err := client.Do(req)
	if err != nil {
		return fmt.Errorf("no node answers: start the node, or give its --listen and --domain (%w)", err)
	}
	defer resp.Body.Close()

	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s returned %s", req.URL, resp.Status)
	}

	return nil
}
