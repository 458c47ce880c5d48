package server

import (
	"context"
	"errors"
	"os"

	"go.uber.org/zap"

	"likewise/cmd/likewise/internal/cli"
	"likewise/deploy/local/postgres"
)

// configureData takes the database and the secret from --data, unless flags name them. The nodes of a cluster must
// share both, so they take neither from the folder.
func (c *Serve) configureData() (err error) {
	if c.Data == "" || !c.single() {
		return nil
	}

	if c.Store.URL == "" {
		c.ownsDatabase = true
		c.Store.URL = postgres.PrivateURL(string(c.Data))
	}

	needsSecret := !c.hasKeySet() || c.Server.Auth.Visitors
	if needsSecret && c.JWTSecret == "" && !c.DevSecret {
		c.JWTSecret, err = c.Data.EnsureSecret()
	}
	return cli.WrapFlag("data", err)
}

// withDatabase calls serve. If the node has its own PostgreSQL, that server runs until serve returns.
func (c *Serve) withDatabase(ctx context.Context, log *zap.Logger, serve func() error) error {
	if !c.ownsDatabase {
		return serve()
	}

	if err := c.Data.CheckOwnDatabase(); err != nil {
		return cli.WrapFlag("data", err)
	}

	stop, err := postgres.StartPrivate(ctx, string(c.Data), func(err error) {
		log.Error("PostgreSQL has exited: restarting it", zap.Error(err))
	})
	if err != nil {
		return cli.WrapFlag("data", err)
	}

	err = serve()
	return errors.Join(err, stop())
}

// publish lets commands find the node by --data. They use the operators' port, which serves all calls and needs no DNS.
func (n *node) publish(context.Context) error {
	if n.cfg.Data == "" {
		return nil
	}

	addrs := []string{n.opsListener.Addr().String()}
	if n.cfg.TLSCert != "" {
		addrs[0] = "https://" + addrs[0]
	}

	state := cli.Deployment{PID: os.Getpid(), Regions: []cli.RegionAddrs{{Name: string(n.cfg.Server.Region), Addrs: addrs, OpsAddrs: addrs}}}
	if !n.cfg.ownsDatabase {
		state.DatabaseURL = n.cfg.Store.URL
	}

	return cli.WrapFlag("data", state.PublishIn(n.cfg.Data))
}
