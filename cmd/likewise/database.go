package main

import (
	"context"
	"errors"

	"likewise/cmd/likewise/internal/demo"
	"likewise/storage/ddl"
	"likewise/storage/sqlstore"
)

// databaseFlags name the database of a command that opens it directly.
type databaseFlags struct {
	DatabaseURL string `placeholder:"URL" help:"The writer's database: postgres://user:password@host:port/name. Default: that of the running demo."`
	Schema      string `default:"public" placeholder:"NAME" help:"The SQL schema that holds the tables, as given to migrate. Default ${default}."`
}

func (f databaseFlags) checkDatabase() error {
	return gather(checkDatabase("database-url", f.DatabaseURL), checkSchema(f.Schema))
}

// open connects and checks the schema's version. The caller closes the Store.
func (f databaseFlags) open(ctx context.Context, readOnly bool) (*sqlstore.Store, error) {
	return f.openWith(ctx, sqlstore.Config{ReadOnly: readOnly})
}

// openWith is like open. It sets the URL and the schema of cfg.
func (f databaseFlags) openWith(ctx context.Context, cfg sqlstore.Config) (*sqlstore.Store, error) {
	if f.DatabaseURL == "" {
		state, err := demo.ReadState()
		if errors.Is(err, demo.ErrNotRunning) {
			err = usage(wrongf("database-url", "is missing, and no demo is running: name the writer's database"))
		}
		if err != nil {
			return nil, err
		}
		f.DatabaseURL = state.DatabaseURL
	}
	cfg.URL, cfg.Schema = f.DatabaseURL, ddl.SchemaName(f.Schema)
	store, err := sqlstore.Open(ctx, cfg)
	if err != nil {
		return nil, err
	}
	if err := store.CheckVersion(ctx); err != nil {
		store.Close()
		return nil, err
	}
	return store, nil
}
