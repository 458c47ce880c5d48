package sqldb

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"go.uber.org/zap"

	"likewise/storage/primary"
)

// secondURL checks that Config.ReadURL or Config.SweepURL leads to the PostgreSQL primary of
// Config.URL. It is safe for concurrent use.
type secondURL struct {
	db          *DB
	lastPrimary *lastPrimary // of Config.URL
	verifier    *primary.Tracker

	refused atomic.Bool // the last server that answered was not the primary
	warned  atomic.Bool // the log says that the node does not use the URL
}

// verifySecondURL makes the pool for reads or sweeps refuse every server but the primary of Config.URL.
// While their URL is wrong, reads use Config.URL. Sweeps fail, because the user of Config.URL may lack the right to delete.
func (db *DB) verifySecondURL(kind PoolKind, o *poolOptions) {
	u := &secondURL{db: db, lastPrimary: o.lastPrimary, verifier: db.Primary.Verifier()}
	o.accept = u.validateConnect
	if kind == PoolRead {
		db.ReadsCheck, o.fallback = u.verifier, u
	} else {
		db.sweepsCheck, o.lastPrimary = u.verifier, &lastPrimary{}
	}
}

// validateConnect rejects a new connection unless its server is the primary. The node may not have noticed a
// restart or restore yet. So before it rejects a server, it reads the identity again through Config.URL.
func (u *secondURL) validateConnect(ctx context.Context, conn *pgconn.PgConn) error {
	err := u.verifier.ValidateConnect(ctx, conn)
	if errors.Is(err, primary.ErrOtherDatabase) {
		cfg := u.db.primaryConfig()
		u.lastPrimary.tryFirst(cfg)
		if err := tryLogIn(ctx, cfg); err != nil {
			return fmt.Errorf("read the primary's identity: %w", err)
		}
		err = u.verifier.ValidateConnect(ctx, conn)
	}
	if err == nil || primary.IsRefusal(err) {
		u.refused.Store(err != nil)
	}
	return err
}

// isWrong reports whether a new connection for reads must avoid the URL. After a refusal, each call tries
// the URL again. Pools replace their connections after connLifetime, so reads return to a corrected URL.
func (u *secondURL) isWrong(ctx context.Context, cfg *pgx.ConnConfig) bool {
	if !u.refused.Load() {
		return false
	}
	err := tryLogIn(ctx, cfg)
	switch wrong := err != nil; {
	case wrong && !primary.IsRefusal(err): // the server is down, which the log reports elsewhere
	case u.warned.Swap(wrong) == wrong:
	case wrong:
		u.db.Log.Warn("--read-url does not lead to the primary of --database-url: the node reads through --database-url until that is corrected",
			zap.Error(Target{cfg, u.db.Timeouts}.connectError(reasonOf(err), err)))
	default:
		u.db.Log.Info("--read-url leads to the primary again")
	}
	return err != nil
}

// primaryConfig returns the configuration of a connection through Config.URL. Its login updates the database's identity.
func (db *DB) primaryConfig() *pgx.ConnConfig {
	cfg := db.Target.Config.Copy()
	cfg.ValidateConnect = db.Primary.ValidateConnect
	return cfg
}

// tryLogIn opens and closes a connection, so that cfg.ValidateConnect checks the server.
func tryLogIn(ctx context.Context, cfg *pgx.ConnConfig) error {
	conn, err := pgconn.ConnectConfig(ctx, &cfg.Config)
	if err == nil {
		_ = conn.Close(ctx) // the check has already passed
	}
	return err
}
