package pgproxy

import (
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"
)

// commitFinder finds COMMIT statements in the messages of one client. It tracks prepared statements
// and portals, because an Execute message contains no SQL.
type commitFinder struct {
	prepared map[string]string // SQL by statement name
	portals  map[string]string // SQL by portal name
}

func newCommitFinder() *commitFinder {
	return &commitFinder{prepared: map[string]string{}, portals: map[string]string{}}
}

// find returns the index at which each COMMIT statement begins in the parameter flush, a batch of client messages. One
// statement can span several messages.
func (c *commitFinder) find(flush []frame) ([]int, error) {
	var starts []int
	for i, f := range flush {
		sql, err := c.executedSQL(f)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(splitStatements(sql), isCommit) {
			starts = append(starts, statementStart(flush, i))
		}
	}
	return starts, nil
}

// executedSQL returns the SQL that an Execute or Query message runs. An Execute message contains no SQL, so executedSQL
// remembers the SQL from earlier Parse and Bind messages.
func (c *commitFinder) executedSQL(f frame) (sql string, err error) {
	switch f.kind() {
	case msgParse:
		var m pgproto3.Parse
		err = m.Decode(f.body())
		c.prepared[m.Name] = m.Query
	case msgBind:
		var m pgproto3.Bind
		err = m.Decode(f.body())
		c.portals[m.DestinationPortal] = c.prepared[m.PreparedStatement]
	case msgExecute:
		var m pgproto3.Execute
		err = m.Decode(f.body())
		sql = c.portals[m.Portal]
	case msgQuery:
		var m pgproto3.Query
		err = m.Decode(f.body())
		sql = m.String
	}
	return sql, err
}

// statementStart returns the index at which a statement's messages begin, given the index i of its Execute or Query
// message. Up to four messages of the same statement can precede an Execute: Parse, Describe, Bind and another
// Describe.
func statementStart(flush []frame, i int) int {
	if flush[i].kind() != msgExecute {
		return i
	}

	for _, kind := range []byte{msgDescribe, msgBind, msgDescribe, msgParse} {
		if i > 0 && flush[i-1].kind() == kind {
			i--
		}
	}
	return i
}

// isCommit reports whether a statement commits the session's transaction. The statement must contain no comments.
func isCommit(statement string) bool {
	words := strings.Fields(strings.ToLower(statement))
	if len(words) == 0 || words[0] != "commit" && words[0] != "end" {
		return false
	}
	return len(words) == 1 || words[1] != "prepared"
}

// splitStatements splits SQL at semicolons and removes comments.
func splitStatements(sql string) []string {
	var statements []string
	var current strings.Builder
	for sql != "" {
		token := sql[:TokenLen(sql)]
		sql = sql[len(token):]

		switch {
		case strings.HasPrefix(token, "--"), strings.HasPrefix(token, "/*"):
			current.WriteByte(' ')
		case token == ";":
			statements = append(statements, current.String())
			current.Reset()
		default:
			current.WriteString(token)
		}
	}

	return append(statements, current.String())
}

// TokenLen returns the length of the comment or quoted text at the start of sql, or 1 if sql starts
// with anything else. It does not support dollar quotes. sql must not be empty.
func TokenLen(sql string) int {
	switch {
	case strings.HasPrefix(sql, "--"):
		return delimitedLen(sql, "--", "\n")
	case strings.HasPrefix(sql, "/*"):
		return delimitedLen(sql, "/*", "*/")
	case sql[0] == '\'', sql[0] == '"':
		return delimitedLen(sql, sql[:1], sql[:1])
	default:
		return 1
	}
}

// delimitedLen returns the length of a token that starts with opening and ends with closing. A
// token without its closing delimiter extends to the end of sql.
func delimitedLen(sql, opening, closing string) int {
	_, rest, _ := strings.Cut(sql[len(opening):], closing)
	return len(sql) - len(rest)
}
