package schema

import (
	"errors"
	"fmt"
)

// Version is the version of a schema. It is zero if no migration has stored one.
type Version struct {
	Number int64
	// OldestBinary keeps old releases out: a binary may use the schema only if it was built for this schema
	// version or a later one.
	OldestBinary int64
}

// CurrentVersion is the version that this binary creates and needs. Raise Number with
// every change of the migrations. deploy/docs/upgrade.md says when to raise OldestBinary.
func CurrentVersion() Version { return Version{Number: 7, OldestBinary: 2} }

// These errors mean that the database's schema version does not fit this binary.
var (
	ErrSchemaTooOld = errors.New("the schema is too old for this binary")
	ErrBinaryTooOld = errors.New("this binary is too old for the schema")
)

// Check returns an error if this binary must not serve a schema of version v.
func (v Version) Check() error {
	switch own := CurrentVersion().Number; {
	case v.OldestBinary > own:
		return fmt.Errorf("%w: it knows schema version %d; run a release that knows version %d or later", ErrBinaryTooOld, own, v.OldestBinary)
	case v.Number < own:
		return fmt.Errorf("%w: have version %d, want %d; run \"likewise migrate\" as the owner of the tables", ErrSchemaTooOld, v.Number, own)
	default:
		return nil
	}
}
