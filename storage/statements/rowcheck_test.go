//go:build faults

package statements_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"go/constant"
	"go/token"
	"go/types"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5"

	"likewise/storage/sqldb"
	"likewise/storage/statements"
	"likewise/storage/storagetest"
)

// rowChecker is a pgx tracer. Before a connection sends a statement, rowChecker runs the statement with EXPLAIN
// ANALYZE on that connection, and rolls it back. So the arguments, the session settings and the data are real.
type rowChecker struct {
	statements sync.Map          // statements.Statement by SQL
	sizes      *strings.Replacer // replaces the names in a bound, such as video_rows, with numbers

	mu       sync.Mutex
	most     map[string]int64  // guarded by mu; the most rows that each statement has read
	problems map[string]string // guarded by mu; by statement
}

func (c *rowChecker) TraceQueryStart(ctx context.Context, conn *pgx.Conn, data pgx.TraceQueryStartData) context.Context {
	c.check(context.WithoutCancel(ctx), conn, []*pgx.QueuedQuery{{SQL: data.SQL, Arguments: data.Args}})
	return ctx
}

func (c *rowChecker) TraceBatchStart(ctx context.Context, conn *pgx.Conn, data pgx.TraceBatchStartData) context.Context {
	c.check(context.WithoutCancel(ctx), conn, data.Batch.QueuedQueries)
	return ctx
}

func (*rowChecker) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData)     {}
func (*rowChecker) TraceBatchQuery(context.Context, *pgx.Conn, pgx.TraceBatchQueryData) {}
func (*rowChecker) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData)     {}

func (c *rowChecker) find(q *pgx.QueuedQuery) (statements.Statement, bool) {
	found, _ := c.statements.Load(sqldb.OneLine(q.SQL))
	s, ok := found.(statements.Statement)
	return s, ok
}

// check runs the queries with EXPLAIN ANALYZE to count the rows that each reads, and then rolls them back.
func (c *rowChecker) check(ctx context.Context, conn *pgx.Conn, queries []*pgx.QueuedQuery) {
	queries = slices.DeleteFunc(slices.Clone(queries), func(q *pgx.QueuedQuery) bool { _, ok := c.find(q); return !ok })
	if len(queries) == 0 {
		return
	}
	begin, undo := "BEGIN", "ROLLBACK"
	if conn.PgConn().TxStatus() != 'I' {
		begin, undo = "SAVEPOINT explained", "ROLLBACK TO SAVEPOINT explained"
	}
	if !strings.Contains(queries[0].SQL, "AS OF SYSTEM TIME") { // a follower read must not run in a transaction
		_, _ = conn.Exec(ctx, begin) // after an error here, EXPLAIN fails too
		defer conn.Exec(ctx, undo)   //nolint:errcheck // after an error here, the real statement fails
	}
	for _, q := range queries {
		s, _ := c.find(q)
		args := slices.DeleteFunc(slices.Clone(q.Arguments), func(arg any) bool { _, is := arg.(pgx.QueryExecMode); return is })
		rows, plan, err := rowsRead(ctx, conn, s, args)
		if sqldb.SQLState(err) == "40001" { // a serialization failure; a later call checks the statement
			return
		}
		bound, invalid := evaluate(c.sizes.Replace(s.MostRows), args)
		c.mu.Lock()
		c.most[s.Name] = max(c.most[s.Name], rows)
		if err = errors.Join(err, invalid); err != nil {
			c.problems[s.Name] = err.Error()
		} else if rows > bound*tolerance() {
			c.problems[s.Name] = fmt.Sprintf("read %d rows, but declares %s = %d:\n%s", rows, s.MostRows, bound, plan)
		}
		c.mu.Unlock()
	}
}

// tolerance returns the factor by which a statement may exceed its declared maximum of rows read. CockroachDB may
// read up to the LIMIT in each of three regions, and counts a row twice if it uses a secondary index.
func tolerance() int64 {
	if storagetest.OnCockroachDB() {
		return 4
	}
	return 1
}

// evaluate computes a bound such as "2 * len($1) + sum($2) + $3" for a statement's arguments.
func evaluate(bound string, args []any) (int64, error) {
	term := regexp.MustCompile(`(len|sum)\(\$(\d+)\)|\$(\d+)`)
	result, err := types.Eval(token.NewFileSet(), nil, token.NoPos, term.ReplaceAllStringFunc(bound, func(text string) string {
		match := term.FindStringSubmatch(text)
		n, _ := strconv.Atoi(match[2] + match[3]) // digits only
		arg := reflect.ValueOf(args[n-1])
		switch match[1] {
		case "len":
			return strconv.Itoa(arg.Len())
		case "sum":
			var sum int64
			for _, element := range arg.Seq2() {
				sum += element.Int()
			}
			return fmt.Sprint(sum)
		default:
			return fmt.Sprint(arg.Int())
		}
	}))
	if err != nil {
		return 0, err
	}
	n, _ := constant.Int64Val(result.Value)
	return n, nil
}

// rowsRead returns how many rows a statement reads, according to EXPLAIN ANALYZE. It uses PREPARE and EXECUTE, so
// that PostgreSQL picks the same generic plan as in production. EXECUTE accepts no bind parameters, so the arguments
// become literals.
func rowsRead(ctx context.Context, conn *pgx.Conn, s statements.Statement, args []any) (rows int64, plan string, err error) {
	name, values := pgx.Identifier{s.Name + s.Region}, ""
	if _, err := conn.Prepare(ctx, name[0], s.SQL); err != nil {
		return 0, "", err
	}
	if len(args) > 0 {
		quote := "SELECT '(' || concat_ws(', '"
		for i, sqlType := range s.Parameters {
			quote += fmt.Sprintf(", quote_nullable($%d::%s::TEXT)", i+1, sqlType)
		}
		if err := conn.QueryRow(ctx, quote+") || ')'", args...).Scan(&values); err != nil {
			return 0, "", err
		}
	}
	explain, count := "EXPLAIN (ANALYZE, BUFFERS, TIMING OFF, FORMAT JSON)", postgresRows
	if storagetest.OnCockroachDB() {
		explain, count = "EXPLAIN ANALYZE", cockroachRows
	}
	results, err := conn.PgConn().Exec(ctx, explain+" EXECUTE "+name.Sanitize()+values).ReadAll()
	if err != nil {
		return 0, "", err
	}
	for _, line := range results[0].Rows {
		plan += string(line[0]) + "\n"
	}
	rows, err = count(plan)
	return rows, plan, err
}

// cockroachRows parses the number of rows read from CockroachDB's EXPLAIN ANALYZE output, which omits the number if
// it is 0.
func cockroachRows(plan string) (int64, error) {
	total := regexp.MustCompile(`rows decoded from KV: ([\d,]+)`).FindStringSubmatch(plan)
	if total == nil {
		return 0, nil
	}
	return strconv.ParseInt(strings.ReplaceAll(total[1], ",", ""), 10, 64)
}

// planNode is a node of PostgreSQL's plan. Rows and Removed are averages over the loops.
type planNode struct {
	Type      string  `json:"Node Type"`
	Table     string  `json:"Relation Name"`
	Loops     float64 `json:"Actual Loops"`
	Rows      float64 `json:"Actual Rows"`
	Removed   float64 `json:"Rows Removed by Filter"`
	Conflicts float64 `json:"Conflicting Tuples"`
	Hit       float64 `json:"Shared Hit Blocks"`
	Read      float64 `json:"Shared Read Blocks"`
	Plans     []planNode
}

func postgresRows(plan string) (int64, error) {
	var plans [1]struct{ Plan planNode }
	err := json.Unmarshal([]byte(plan), &plans)
	rows, pages := plans[0].Plan.reads()
	// EXPLAIN's row counts omit index entries that a scan reads and skips. To catch such scans, also estimate the
	// rows from the buffer pages read: one row for every 8 pages, after an allowance of 64 pages for dead rows.
	return int64(max(rows, (pages-64)/8)), err
}

// reads returns the rows that all scans of Likewise's tables have read, and the pages of the largest scan.
func (p planNode) reads() (rows, pages float64) {
	rows = p.Conflicts
	if strings.HasSuffix(p.Type, "Scan") && p.Table != "" && !strings.HasPrefix(p.Table, "pg_") {
		rows, pages = (p.Rows+p.Removed)*p.Loops, p.Hit+p.Read
	}
	for _, child := range p.Plans {
		childRows, childPages := child.reads()
		rows, pages = rows+childRows, max(pages, childPages)
	}
	return rows, pages
}
