// Package ddl decides whether a binary may use or migrate a database schema. It
// checks the schema's name, its version and its existing tables. It does no I/O.
package ddl

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
)

// SchemaName names the SQL schema that holds the tables. Empty means public.
type SchemaName string

const public = "public"

var safeName = regexp.MustCompile(`^[a-z_][a-z0-9_]{0,62}$`)

// Validate accepts only names that need no escaping, as identifiers or inside string literals.
func (n SchemaName) Validate() error {
	switch name := n.String(); {
	case !safeName.MatchString(name):
		return fmt.Errorf("want up to 63 of a-z, 0-9 and _, with no digit first, have %q", name)
	case strings.HasPrefix(name, "pg_"), name == "information_schema", name == "crdb_internal":
		return fmt.Errorf("the database reserves %q: choose another name", name)
	default:
		return nil
	}
}

func (n SchemaName) String() string { return cmp.Or(string(n), public) }

// IsPublic reports whether n is the schema that a new database already has.
func (n SchemaName) IsPublic() bool { return n.String() == public }

// Identifier is the name in SQL. It is quoted, because it may be a keyword such as "like".
func (n SchemaName) Identifier() string {
	if n.IsPublic() {
		return public
	}
	return `"` + string(n) + `"`
}

// Prefix returns the SQL schema's name and a dot, to put before a table name.
func (n SchemaName) Prefix() string { return n.Identifier() + "." }
