package schema

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/cenkalti/backoff/v5"
	"github.com/jackc/pgx/v5"

	"likewise/storage/sqldb"
)

// Progress receives progress reports from Apply. Calls are never concurrent.
type Progress interface {
	// Waiting is called repeatedly while other sessions' schema changes run in this database.
	// changes describes them.
	Waiting(changes string)
	// Begin is called before Apply sends each SQL statement of the plan.
	Begin(Step)
}

// Await waits until no schema change is running in this database, so that the caller does not plan the same change
// again. The change may come from another session, or from an earlier call that lost its connection. Await also
// waits for a paused change, until an operator resumes or cancels it. Await ignores the cluster's other databases.
func (m Manager) Await(ctx context.Context, progress Progress) error {
	d, err := m.connectSchemaDB(ctx)
	if err != nil {
		return err
	}
	defer d.close(ctx)

	if err := d.await(ctx, progress); err != nil {
		return fmt.Errorf("wait for schema changes: %w", m.AsConnectError(ctx, err))
	}
	return nil
}

// Apply runs a plan, the SQL steps that change a database's regions. If the plan contains DDL, Apply
// first waits for running schema changes. Apply stops at the first failed step; completed steps remain,
// and a new plan continues from there. It returns ErrTopologyChanged if another plan was applied first.
//
// A step takes time proportional to the table size. If ctx ends or the connection is lost, the
// database continues the step; see Await.
func (m Manager) Apply(ctx context.Context, plan Plan, progress Progress) error {
	d, err := m.connectSchemaDB(ctx)
	if err != nil {
		return err
	}
	defer d.close(ctx)

	if plan.HasDDL() {
		if err := d.await(ctx, progress); err != nil {
			return fmt.Errorf("apply: %w", m.AsConnectError(ctx, err))
		}
	}

	for _, step := range plan.Steps {
		progress.Begin(step)
		if err := d.run(ctx, step); err != nil {
			return fmt.Errorf("apply: %w", m.AsConnectError(ctx, err))
		}
	}

	return nil
}

var errSchemaChangesRunning = errors.New("schema changes are running")

func (d *schemaDB) await(ctx context.Context, progress Progress) error {
	policy := backoff.NewExponentialBackOff()
	policy.MaxInterval = 15 * time.Second

	_, err := backoff.Retry(ctx, func() (struct{}, error) {
		changes, err := d.runningChanges(ctx)
		switch {
		case err != nil:
			return struct{}{}, backoff.Permanent(err)
		case changes != "":
			progress.Waiting(changes)
			return struct{}{}, errSchemaChangesRunning
		default:
			return struct{}{}, nil
		}
	}, backoff.WithBackOff(policy), backoff.WithMaxElapsedTime(0))
	return err
}

// runningChanges describes the database's unfinished schema changes, or returns "". PostgreSQL
// has none, because its schema changes end with their statements.
func (d *schemaDB) runningChanges(ctx context.Context) (string, error) {
	if d.sql.Traits.Name != sqldb.CockroachDB {
		return "", nil
	}

	ctx, cancel := context.WithTimeoutCause(ctx, layoutTimeout, sqldb.ErrNoAnswer)
	defer cancel()

	rows, _ := d.conn.Query(ctx, d.sql.Text("read_schema_changes")) // CollectRows returns the error
	jobs, err := pgx.CollectRows(rows, pgx.RowToStructByPos[schemaChange])
	if err != nil {
		return "", fmt.Errorf("read jobs: %w", err)
	}

	var ours []string
	for _, job := range jobs {
		if job.affects(d.database()) {
			ours = append(ours, job.String())
		}
	}

	return strings.Join(ours, "; "), nil
}

// schemaChange describes a CockroachDB job that runs a DDL statement in the background.
type schemaChange struct{ ID, Status, Description string }

// affects reports whether a CockroachDB schema change job alters the named database or one of its tables.
// It searches the job's description: an SQL statement in which table names include their database.
func (c schemaChange) affects(database string) bool {
	name := "(?:" + regexp.QuoteMeta(database) + "|" + regexp.QuoteMeta(identifier(database)) + ")"
	ours := regexp.MustCompile(`(?:^|[\s(,])` + name + `\.|\bDATABASE ` + name + `(?:[\s;]|$)`)
	return ours.MatchString(c.Description)
}

func (c schemaChange) String() string {
	state := c.Status
	if state == "paused" || state == "pause-requested" {
		state += fmt.Sprintf(": RESUME JOB %s, or CANCEL JOB %[1]s", c.ID)
	}
	return fmt.Sprintf("%s (job %s, %s)", sqldb.OneLine(c.Description), c.ID, state)
}
