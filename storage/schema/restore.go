package schema

import (
	"bufio"
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"text/template"

	"likewise/storage/sqldb"
)

//go:embed restore.sql
var restoreTemplate string

// RestorePlan says how [Manager.Restore] replaces Likewise's tables by the tables of a pg_dump archive.
type RestorePlan struct {
	// Entries is the input of "pg_restore --use-list". It leaves out the objects of other applications.
	Entries string
	// Replaces is true if the database has Likewise's tables.
	Replaces bool
	// IsNewer is true if a newer release has migrated the database. The restore does not drop tables that the newer
	// release added.
	IsNewer bool

	// before and after are the SQL scripts that run around the backup's statements. before begins the transaction,
	// refuses an overprivileged role, drops the old tables, and lists the dropped indexes that this release does not
	// define. after checks the restored schema, reapplies the grants, and commits.
	before, after string
}

// PlanRestore plans the restore of a pg_dump archive, and changes nothing. contents is the output of "pg_restore
// --list". It returns a ForeignTableError if another application's table has the name of a Likewise table.
func (m Manager) PlanRestore(ctx context.Context, contents string) (plan RestorePlan, _ error) {
	if m.Dialect() != sqldb.PostgreSQL {
		return plan, errors.New("the database is CockroachDB: use its statement RESTORE")
	}

	ctx, cancel := context.WithTimeout(ctx, ddlRetryTime)
	defer cancel()

	d, err := m.connectSchemaDB(ctx)
	if err != nil {
		return plan, err
	}
	defer d.close(ctx)

	ddl := ddlData{dialect: d.sql.Traits}
	tables, indexes, err := ddl.relations()
	if err != nil {
		return plan, err
	}

	plan.Entries, err = selectEntries(contents, d.sql.Traits.Schema, tables, indexes)
	if err != nil {
		return plan, err
	}

	existing, err := d.existingTables(ctx, ddl)
	if err != nil {
		return plan, err
	}

	version, err := scanVersion(d.conn.QueryRow(ctx, d.sql.Text("read_version")))
	if err != nil {
		return plan, err
	}

	plan.Replaces = slices.ContainsFunc(tables, func(name string) bool { return existing[name] != nil })
	plan.IsNewer = version.Number > CurrentVersion().Number
	err = plan.render(d.sql.Traits.Schema, tables, indexes)
	return plan, err
}

// Restore replaces Likewise's tables by a backup, in one transaction. script streams the output of pg_restore for
// plan.Entries. If pg_restore fails, script must return an error instead of EOF, so that no partial restore commits.
// Restore refuses a role that can run programs on the server, because a tampered backup could abuse that right. It
// returns the names of the dropped indexes that this release does not define.
func (m Manager) Restore(ctx context.Context, plan RestorePlan, script io.Reader) (unknownIndexes string, _ error) {
	d, err := m.connectSchemaDB(ctx)
	if err != nil {
		return "", err
	}
	defer d.close(ctx) // rolls back after an error

	results, err := d.conn.PgConn().Exec(ctx, plan.before).ReadAll()
	if err != nil {
		return "", err
	}
	unknownIndexes = string(results[len(results)-1].Rows[0][0])

	if err := runScript(ctx, d.conn.PgConn(), bufio.NewReader(script)); err != nil {
		return "", err
	}

	_, err = d.conn.Exec(ctx, plan.after)
	return unknownIndexes, err
}

func (p *RestorePlan) render(schema sqldb.SchemaName, tables, indexes []string) error {
	script := template.Must(template.New("restore").Parse(restoreTemplate))
	data := map[string]any{
		"Schema":  schema.Identifier(),
		"Tables":  strings.Join(tables, ","),
		"Indexes": strings.Join(indexes, ","),
		"Version": CurrentVersion().Number,
		"Hash":    CurrentVersion().Hash,
		"IsNewer": p.IsNewer,
	}

	var before, after strings.Builder
	err := cmp.Or(script.ExecuteTemplate(&before, "before", data), script.ExecuteTemplate(&after, "after", data))
	if err != nil {
		return err
	}

	p.before = before.String()
	p.after = after.String()
	return nil
}

// createRelationPattern finds the name of the table, view or index that a migration creates.
var createRelationPattern = regexp.MustCompile(`^CREATE (?:OR REPLACE VIEW|[A-Z ]+ IF NOT EXISTS) (?:\S+\.)?(\w+)`)

// relations returns the names of Likewise's tables and views, and of its indexes.
func (d ddlData) relations() (tables, indexes []string, _ error) {
	steps, err := d.steps(allMigrations)
	if err != nil {
		return nil, nil, err
	}

	for _, step := range steps {
		switch match := createRelationPattern.FindStringSubmatch(step.SQL); {
		case match == nil:
		case strings.Contains(match[0], " INDEX "):
			indexes = append(indexes, match[1])
		default:
			tables = append(tables, match[1])
		}
	}

	return tables, indexes, nil
}

// selectEntries returns the lines of "pg_restore --list" that create or fill the named relations. A line looks like
// "3412; 0 16390 TABLE DATA likewise videos owner". The line of a constraint names its table first.
func selectEntries(contents string, schema sqldb.SchemaName, tables, indexes []string) (string, error) {
	const kinds = "TABLE|TABLE DATA|VIEW|INDEX|CONSTRAINT|CHECK CONSTRAINT"
	names := strings.Join(slices.Concat(tables, indexes), "|")
	pattern := regexp.MustCompile(`(?m)^\d+; \d+ \d+ (` + kinds + `) ` + schema.String() + ` (` + names + `) (.*)\n`)

	var entries strings.Builder
	found := map[string]bool{}
	owners := map[string]string{}
	required := []string{"reactions", "likewise_versions"}

	for _, match := range pattern.FindAllStringSubmatch(contents, -1) {
		kind := match[1]
		name := match[2]
		owner := match[3]

		if (kind == "INDEX") != slices.Contains(indexes, name) {
			continue // another application's object of the same name
		}
		if strings.HasSuffix(kind, "CONSTRAINT") {
			_, owner, _ = strings.Cut(owner, " ")
		}

		// Skip other tables such as "videos old". pg_restore does not quote names, so that table parses as "videos"
		// with the owner "old ...". The real "videos" sorts first, so a later line with a different owner belongs to
		// another table.
		owners[name] = cmp.Or(owners[name], owner)
		if owner != owners[name] {
			continue
		}

		entries.WriteString(match[0])
		found[kind+" "+name] = true
		if kind == "TABLE" {
			required = append(required, name)
		}
	}

	for _, table := range required {
		if !found["TABLE "+table] || !found["TABLE DATA "+table] {
			return "", fmt.Errorf("the backup lacks the table %s.%s or its rows: correct --schema, or use a backup of the whole schema",
				schema, table)
		}
		if !found["CONSTRAINT "+table] {
			return "", fmt.Errorf("the backup lacks the primary key of %s.%s: use a backup with all sections", schema, table)
		}
	}

	return entries.String(), nil
}
