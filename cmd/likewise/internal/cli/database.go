package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"likewise/routing"
	"likewise/storage"
	"likewise/storage/schema"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

// DatabaseFlags name the database of a command that connects to it directly.
type DatabaseFlags struct {
	DataFlag
	DatabaseURL string `env:"LIKEWISE_DATABASE_URL" placeholder:"URL" help:"Connect to this primary: postgres://user:password@host:port/name. Without it, use the running demo's."`
	Schema      string `env:"LIKEWISE_SCHEMA" default:"likewise" placeholder:"NAME" help:"Use the tables in this SQL schema."`
}

// Validate checks the URL and the schema's name. kong calls it.
func (f DatabaseFlags) Validate() error {
	return errors.Join(CheckDatabaseURL("database-url", f.DatabaseURL), WrapFlag("schema", sqldb.SchemaName(f.Schema).Validate()))
}

// Open connects with cfg, whose URL and schema it sets, and checks the schema's version and the user's rights.
// The caller closes the Store.
func (f DatabaseFlags) Open(ctx context.Context, cfg sqlstore.Config) (*sqlstore.Store, error) {
	cfg.URL = f.DatabaseURL
	cfg.Schema = sqldb.SchemaName(f.Schema)
	if cfg.URL == "" {
		demo, ok := Running(f.Data)
		if !ok {
			return nil, Usagef("--database-url (or LIKEWISE_DATABASE_URL) is missing, and no demo is running: give the URL, or --data")
		}
		cfg.URL = demo.DatabaseURL
	}

	cfg.RereadURL = RereadSecret
	store, err := sqlstore.Open(ctx, cfg)
	if err != nil {
		return nil, ExplainDatabase("database-url", err)
	}

	if err := store.Schema.CheckVersion(ctx); err != nil {
		store.Close()
		return nil, ExplainDatabase("database-url", err)
	}

	// A missing table is no error here, because the command might not use that table.
	if err := store.DB.CheckRights(ctx); err != nil && !errors.Is(err, sqldb.ErrNoSchema) {
		store.Close()
		return nil, ExplainDatabase("database-url", err)
	}

	return store, nil
}

// CheckDatabaseURL accepts an empty URL. Its error never quotes the URL, which may hold a password.
func CheckDatabaseURL(flag, url string) error {
	if url == "" {
		return nil
	}
	return WrapFlag(flag, sqldb.CheckURL(url))
}

// ParseRegions checks the value of --regions.
func ParseRegions(names []string) (regions []routing.Region, _ error) {
	for _, name := range names {
		region := routing.Region(strings.TrimSpace(name))
		if err := region.Validate(); err != nil {
			return nil, WrapFlag("regions", err)
		}
		if slices.Contains(regions, region) {
			return nil, FlagErrorf("regions", "%q is named twice", region)
		}
		regions = append(regions, region)
	}

	if n := len(regions); n < 1 || n > storage.Slots {
		return nil, FlagErrorf("regions", "want 1 to %d names, have %d", storage.Slots, n)
	}

	return regions, nil
}

// ExplainDatabase adds advice to an error of the database that flag names. It returns other errors, and nil, unchanged.
func ExplainDatabase(flag string, err error) error {
	if _, explained := errors.AsType[*FlagError](err); explained {
		return err
	}
	if foreign, ok := errors.AsType[*schema.ForeignTableError](err); ok {
		return FlagErrorf("schema", "%w; nothing was changed: give Likewise a schema of its own, such as --schema likes", foreign)
	}

	switch failed, ok := errors.AsType[*sqldb.ConnectError](err); {
	case errors.Is(err, sqldb.ErrNoSchema):
		return FlagErrorf(flag, `the database has no Likewise tables: run "likewise migrate" on it, or correct --schema`)
	case errors.Is(err, schema.ErrSchemaTooOld), errors.Is(err, schema.ErrBinaryTooOld), errors.Is(err, schema.ErrSchemaDiffers):
		return WrapFlag(flag, err)
	case ok:
		return FlagErrorf(flag, "%w; %s", failed, connectAdvice(failed))
	default:
		return err
	}
}

func connectAdvice(err *sqldb.ConnectError) string {
	quote := func(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }
	if len(err.Missing) > 0 {
		return "as the owner, run: " + strings.Join(err.Missing, " ")
	}

	advice, ok := map[sqldb.ConnectReason]string{
		sqldb.ReasonUnreachable:   "start it, or correct host and port",
		sqldb.ReasonStarting:      "try again once it is up",
		sqldb.ReasonTLS:           "correct sslmode and sslrootcert in the URL, or the server's certificate",
		sqldb.ReasonWrongPassword: "correct user and password, or this host's line in pg_hba.conf",
		sqldb.ReasonNoDatabase:    fmt.Sprintf("create it (CREATE DATABASE %s), or correct the name", quote(err.Database)),
		sqldb.ReasonNoRights: `a node's role gets its rights from "likewise migrate --roles"; ` +
			`the user of migrate must own the tables, and for --roles needs: ALTER ROLE ` + quote(err.User) + " CREATEROLE;",
		sqldb.ReasonTooManyConnections: "raise its max_connections or the user's limit, or lower the nodes' --max-connections",
		sqldb.ReasonReadOnly:           "name the primary",
	}[err.Reason]
	if !ok {
		return "see the database's own log"
	}

	return advice
}
