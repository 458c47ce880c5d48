package schema

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"

	"github.com/jackc/pgx/v5"

	"likewise/storage/sqldb"
)

// Version is the version of a schema. It is the zero value until a migration has completed.
type Version struct {
	Number int64

	// OldestBinary keeps old releases out: a binary may use the schema only if it was built for this schema
	// version or a later one.
	OldestBinary int64

	// Hash is a hash of the migration files. It detects development builds that changed the schema without raising
	// Number.
	Hash string
}

// CurrentVersion returns the version that this binary creates and needs.
func CurrentVersion() Version {
	return Version{Number: 1, OldestBinary: 1, Hash: hashMigrations(migrationFiles)}
}

// hashMigrations returns a hash of the migration files. Comments and indentation do not affect the hash.
func hashMigrations(files fs.FS) string {
	hash := sha256.New()

	names, _ := fs.Glob(files, allMigrations) // fails only for a malformed pattern
	for _, name := range names {
		text, _ := fs.ReadFile(files, name) // the files are in memory
		fmt.Fprintln(hash, sqldb.OneLine(sqldb.StripComments(string(text))))
	}

	return hex.EncodeToString(hash.Sum(nil)[:8])
}

// These errors mean that the database's schema does not fit this binary.
var (
	ErrSchemaTooOld  = errors.New("the schema is too old for this binary")
	ErrBinaryTooOld  = errors.New("this binary is too old for the schema")
	ErrSchemaDiffers = errors.New("a build with other table definitions created the schema")
)

// check returns an error if this binary must not serve a schema of version v.
func (v Version) check() error {
	own := CurrentVersion()

	switch {
	case v == Version{}:
		return sqldb.ErrNoSchema
	case v.OldestBinary > own.Number:
		return fmt.Errorf("%w: it knows schema version %d; run a release that knows version %d or later",
			ErrBinaryTooOld, own.Number, v.OldestBinary)
	case v.Number < own.Number:
		return fmt.Errorf(`%w: have version %d, want %d; run "likewise migrate" as the owner of the tables`,
			ErrSchemaTooOld, v.Number, own.Number)
	case v.Number == own.Number && v.Hash != own.Hash:
		return fmt.Errorf("%w: have hash %s, want %s; export with that build, and import into a new database",
			ErrSchemaDiffers, v.Hash, own.Hash)
	default:
		return nil
	}
}

// CheckVersion returns nil if the schema is complete and this binary may serve it. Otherwise it returns
// sqldb.ErrNoSchema, ErrSchemaTooOld, ErrBinaryTooOld, ErrSchemaDiffers or a sqldb.ConnectError.
func (m Manager) CheckVersion(ctx context.Context) error {
	bounded, cancel := context.WithTimeout(ctx, m.Timeouts.Read)
	defer cancel()

	version, err := m.Version(bounded)
	if err != nil {
		return m.Target.Explain(ctx, err)
	}

	return version.check()
}

// Version reads the schema's version. ctx must have a deadline.
func (m Manager) Version(ctx context.Context) (Version, error) {
	return scanVersion(m.Admin.QueryRow(ctx, m.SQL.Text("read_version")))
}

func scanVersion(row pgx.Row) (Version, error) {
	var version Version
	err := row.Scan(&version.Number, &version.OldestBinary, &version.Hash)
	if err != nil && !errors.Is(err, pgx.ErrNoRows) && !sqldb.IsUndefinedTable(err) {
		return Version{}, fmt.Errorf("read schema version: %w", err)
	}

	return version, nil
}
