package storage

import (
	"embed"
	"fmt"
	"io/fs"
	"path"
	"strings"
	"text/template"
)

//go:embed sql/*/*.sql
var sqlFiles embed.FS

// statement is the name of a file in sql/ without its extension. Each statement numbers
// its parameters from $1, without gaps.
type statement string

const (
	lockHeads             statement = "lock_heads"
	findFreeHeads         statement = "find_free_heads"
	touchHeads            statement = "touch_heads"
	advanceHeads          statement = "advance_heads"
	readIdempotency       statement = "read_idempotency"
	readVideos            statement = "read_videos"
	readReactions         statement = "read_reactions"
	insertReactions       statement = "insert_reactions"
	updateReactions       statement = "update_reactions"
	insertChanges         statement = "insert_changes"
	lockCounterShards     statement = "lock_counter_shards"
	subtractCounterShards statement = "subtract_counter_shards"
	addCounterShards      statement = "add_counter_shards"
	insertIdempotency     statement = "insert_idempotency"
	readAttempts          statement = "read_attempts"
	readOwnReactions      statement = "read_own_reactions"
	readOwnCounterShards  statement = "read_own_counter_shards"
	readWithCounts        statement = "read_reactions_with_counts"
	readReplyCounts       statement = "read_reply_counts"
	readManyCounterShards statement = "read_many_counter_shards"
	insertVideo           statement = "insert_video"
	lockVideo             statement = "lock_video"
	updateVideo           statement = "update_video"
	recount               statement = "recount"
	listVideos            statement = "list_videos"
	readTopology          statement = "read_topology"
	nextIncarnation       statement = "next_incarnation"
	checkPrimary          statement = "check_primary"
	checkPrimaryFallback  statement = "check_primary_fallback"
	missingRights         statement = "missing_rights"
)

// statements maps names to SQL, rendered for one dialect and scope.
type statements map[statement]string

// scope is the data for the SQL templates, which call its methods.
type scope struct {
	dialect *dialect
	// column and region restrict a write transaction on CockroachDB to the region that stores
	// its rows. If region is empty, the database derives it from the slot.
	column, region string
	// at is the expression after AS OF SYSTEM TIME.
	at string
}

// Schema qualifies the table name that follows it, also inside a string literal.
func (s scope) Schema() string { return s.dialect.schema.Prefix() }

// SchemaName is the schema's name as the database's catalog has it.
func (s scope) SchemaName() string { return s.dialect.schema.String() }

// Home restricts a table, by its alias, to the region of a write transaction.
func (s scope) Home(alias string) string {
	if s.region == "" {
		return ""
	}
	if alias != "" {
		alias += "."
	}
	return alias + s.column + " = " + literal(s.region) + " AND "
}

// Lookup returns the hint that forces a lookup join, if the dialect has one.
func (s scope) Lookup() string { return s.dialect.lookup }

// ProjectedAsOf is a subquery for the lowest as-of of the projector's cursors. It is NULL
// if all slots count synchronously.
func (s scope) ProjectedAsOf() string {
	return "(SELECT min(p.as_of) FROM " + s.Schema() + "cursors AS p WHERE p.name = 'counts' AND p.as_of < 'infinity')"
}

// LogEnd is an expression for the offset after the last change of a slot.
func (s scope) LogEnd(slot string) string {
	return "coalesce((SELECT e.log_offset + 1 FROM " + s.Schema() + "changes AS e WHERE e.slot = " + slot + " ORDER BY e.log_offset DESC LIMIT 1), " + s.LogStart(slot) + ")"
}

// LogStart is an expression for the first offset of a slot that the sweeper has not deleted.
func (s scope) LogStart(slot string) string {
	return "coalesce((SELECT w.next_offset FROM " + s.Schema() + "cursors AS w WHERE w.name = 'sweep_changes' AND w.slot = " + slot + "), 1)"
}

// LogNeeded is an expression for the first offset of a slot that a consumer has not read yet.
// It is the only place that knows the consumers of the log.
func (s scope) LogNeeded(slot string) string {
	return "(SELECT CASE WHEN h.counts_async THEN k.next_offset ELSE h.next_offset END FROM " + s.Schema() + "slots AS h, " + s.Schema() +
		"cursors AS k WHERE h.slot = " + slot + " AND k.name = 'counts' AND k.slot = " + slot + ")"
}

// SweptTo is an expression for the time from which a sweeper searches a slot for rows that
// are older than $2 seconds. It always includes the last overdue minute, because a row
// commits some seconds after the time that it stores.
func (s scope) SweptTo(cursor, slot string) string {
	return "least(now() - ($2::FLOAT8 + 60) * INTERVAL '1 second', coalesce((SELECT w.as_of FROM " + s.Schema() +
		"cursors AS w WHERE w.name = 'sweep_" + cursor + "' AND w.slot = " + slot + "), '1970-01-01'))"
}

// AmongRows begins a condition that the row is one of a subquery's rows. FROM and two closing
// parentheses follow. On PostgreSQL, a join by the key columns could scan the whole table.
// The subquery must not have a JOIN: ctid would then mean the outer row, and every row would match.
func (s scope) AmongRows(key string) string {
	if s.dialect.name == PostgreSQL {
		return "ctid = ANY (ARRAY(SELECT ctid"
	}
	return "((" + key + ") IN (SELECT " + key
}

// AsOf returns the AS OF SYSTEM TIME clause of a follower read.
func (s scope) AsOf() string { return "AS OF SYSTEM TIME " + s.at }

// statements renders the texts of the dialect's statements.
func (s scope) statements() (statements, error) {
	names, err := fs.Glob(sqlFiles, "sql/*/*.sql")
	if err != nil {
		return nil, fmt.Errorf("list statements: %w", err)
	}
	texts := make(statements, len(names))
	for _, file := range names {
		name, ours := s.dialect.owns(strings.TrimSuffix(path.Base(file), ".sql"))
		if !ours {
			continue
		}
		if texts[statement(name)], err = s.render(sqlFiles, file); err != nil {
			return nil, err
		}
	}
	return texts, nil
}

// render returns the text of a file without its comment and its semicolon.
func (s scope) render(files fs.FS, name string) (string, error) {
	text, err := fs.ReadFile(files, name)
	if err != nil {
		return "", fmt.Errorf("read %s: %w", name, err)
	}
	parsed, err := template.New(name).Option("missingkey=error").Parse(stripComments(string(text)))
	if err != nil {
		return "", fmt.Errorf("parse %s: %w", name, err)
	}
	var out strings.Builder
	if err := parsed.Execute(&out, s); err != nil {
		return "", fmt.Errorf("render %s: %w", name, err)
	}
	return out.String(), nil
}

func stripComments(text string) string {
	lines := strings.Split(text, "\n")
	kept := lines[:0]
	for _, line := range lines {
		if !strings.HasPrefix(strings.TrimSpace(line), "--") {
			kept = append(kept, line)
		}
	}
	return strings.TrimSuffix(strings.TrimSpace(strings.Join(kept, "\n")), ";")
}

// literal quotes a string for SQL.
func literal(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }
