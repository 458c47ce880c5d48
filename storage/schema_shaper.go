package storage

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/cenkalti/backoff/v5"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// schemaDB reads and changes a database's schema. It has its own connection, because DDL on
// large tables can run for a long time. It is not safe for concurrent use.
type schemaDB struct {
	conn *pgx.Conn
	sql  *catalog
}

// ddlRetryTime is how long run retries a statement that conflicts with concurrent DDL.
const ddlRetryTime = 30 * time.Second

func (d *dialect) migrationSettings() map[string]string {
	settings := map[string]string{"application_name": string(roleAdmin), "statement_timeout": "0"}
	if d.name == PostgreSQL {
		settings["lock_timeout"] = "0" // for index builds; execStep limits all other steps
	}
	return settings
}

func (s *Store) connectSchemaDB(ctx context.Context) (*schemaDB, error) {
	cfg := s.target.cfg.Copy()
	if err := s.pooler.Configure(ctx, cfg, s.sql.dialect.migrationSettings()); err != nil {
		return nil, s.target.explain(ctx, err)
	}
	if s.pooler.Pooled() {
		installDialer(cfg, poolOptions{pooler: s.pooler}, func(string) {}) // sends no cancel requests
	}
	conn, err := pgx.ConnectConfig(ctx, cfg)
	if err != nil {
		return nil, s.target.explain(ctx, err)
	}
	return &schemaDB{conn: conn, sql: s.sql}, nil
}

func (d *schemaDB) close(ctx context.Context) { closeConn(ctx, d.conn) }

func (d *schemaDB) database() string { return d.conn.Config().Database }

func (d *schemaDB) runAll(ctx context.Context, steps []Step) error {
	for _, step := range steps {
		if err := d.run(ctx, step); err != nil {
			return err
		}
	}
	return nil
}

// run executes one step, and retries it while it conflicts with concurrent DDL.
func (d *schemaDB) run(ctx context.Context, step Step) error {
	tag, err := backoff.Retry(ctx, func() (pgconn.CommandTag, error) {
		tag, err := d.execStep(ctx, step.SQL)
		pgErr, answered := errors.AsType[*pgconn.PgError](err)
		if err == nil || answered && d.isConcurrentDDL(pgErr.SQLState()) {
			return tag, err
		}
		return tag, backoff.Permanent(err)
	}, backoff.WithMaxElapsedTime(ddlRetryTime))
	if err != nil {
		return fmt.Errorf("%s: %w", firstLine(step.SQL), err)
	}
	if step.writesRows && tag.RowsAffected() == 0 {
		return ErrTopologyChanged
	}
	return nil
}

// isConcurrentDDL reports whether an SQLSTATE means a retryable conflict with another session's
// DDL. On CockroachDB this includes an unfinished schema change of the same table or database.
func (d *schemaDB) isConcurrentDDL(state string) bool {
	if d.sql.dialect.isConcurrentDDL(state) {
		return true
	}
	switch state {
	case "55000", "55006", // object_not_in_prerequisite_state, object_in_use
		"42701": // duplicate_column: it is being added
		return d.sql.dialect.name == CockroachDB
	default:
		return false
	}
}

func firstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return line
}

// storedPlacement is a placement read from the database. Number 0 means that none exists.
type storedPlacement struct {
	number int64
	homes  SlotRegions
}

// placement reads the current placement.
func (d *schemaDB) placement(ctx context.Context) (storedPlacement, error) {
	all, err := scanPlacements(d.conn.Query(ctx, d.sql.text(readPlacement)))
	if isUndefinedTable(err) || err == nil && len(all) == 0 {
		return storedPlacement{}, nil
	}
	if err != nil {
		return storedPlacement{}, fmt.Errorf("read placement: %w", err)
	}
	return all[0], nil
}

// scanPlacements scans rows of (placement, slot, region), in order.
func scanPlacements(rows pgx.Rows, _ error) ([]storedPlacement, error) { // ForEachRow returns the error
	var numbers []int64
	homes := map[int64]*slotCollector{}
	var number, slot int64
	var region string
	_, err := pgx.ForEachRow(rows, []any{&number, &slot, &region}, func() error {
		if homes[number] == nil {
			numbers, homes[number] = append(numbers, number), &slotCollector{}
		}
		return homes[number].put(slot, region)
	})
	if err != nil {
		return nil, err
	}
	all := make([]storedPlacement, len(numbers))
	for i, n := range numbers {
		if err := homes[n].complete(); err != nil {
			return nil, fmt.Errorf("placement %d: %w", n, err)
		}
		all[i] = storedPlacement{number: n, homes: homes[n].regions}
	}
	return all, nil
}
