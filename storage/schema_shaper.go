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

// shaper changes what a database is like, on a connection of its own: its
// statements may take as long as the tables are big. It is for one goroutine.
type shaper struct {
	conn *pgx.Conn
	sql  *catalog
}

// patience is how long a statement is repeated that meets those of others.
const patience = 30 * time.Second

func (d *dialect) migrationSettings() map[string]string {
	settings := map[string]string{"application_name": string(roleAdmin), "statement_timeout": "0"}
	if d.name == PostgreSQL {
		settings["lock_timeout"] = "0" // for index builds; execStep limits all other steps
	}
	return settings
}

func (s *Store) shape(ctx context.Context) (*shaper, error) {
	cfg := s.target.cfg.Copy()
	if err := s.pooler.Configure(ctx, cfg, s.sql.dialect.migrationSettings()); err != nil {
		return nil, s.target.explain(ctx, err)
	}
	if s.pooler.Pooled() {
		wire(cfg, poolOptions{pooler: s.pooler}, func(string) {}) // sends no cancel requests
	}
	conn, err := pgx.ConnectConfig(ctx, cfg)
	if err != nil {
		return nil, s.target.explain(ctx, err)
	}
	return &shaper{conn: conn, sql: s.sql}, nil
}

func (d *shaper) close(ctx context.Context) { hangUp(ctx, d.conn) }

func (d *shaper) database() string { return d.conn.Config().Database }

func (d *shaper) runAll(ctx context.Context, steps []Step) error {
	for _, step := range steps {
		if err := d.run(ctx, step); err != nil {
			return err
		}
	}
	return nil
}

// run runs one statement until it has not met another node's.
func (d *shaper) run(ctx context.Context, step Step) error {
	tag, err := backoff.Retry(ctx, func() (pgconn.CommandTag, error) {
		tag, err := d.execStep(ctx, step.SQL)
		pgErr, answered := errors.AsType[*pgconn.PgError](err)
		if err == nil || answered && d.metAnother(pgErr.SQLState()) {
			return tag, err
		}
		return tag, backoff.Permanent(err)
	}, backoff.WithMaxElapsedTime(patience))
	if err != nil {
		return fmt.Errorf("%s: %w", firstLine(step.SQL), err)
	}
	if step.rows && tag.RowsAffected() == 0 {
		return ErrTopologyChanged
	}
	return nil
}

// metAnother reports whether a statement met that of another, and so can be run
// again: on CockroachDB also a change of the same table or database that has
// not ended yet.
func (d *shaper) metAnother(state string) bool {
	if d.sql.dialect.metAnother(state) {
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

// inForce is a placement; its number is 0 where there is none.
type inForce struct {
	number int64
	homes  [Slots]string
}

// placement reads the placement in force.
func (d *shaper) placement(ctx context.Context) (inForce, error) {
	all, err := d.placements(ctx, readPlacement)
	if isUndefinedTable(err) || err == nil && len(all) == 0 {
		return inForce{}, nil
	}
	if err != nil {
		return inForce{}, fmt.Errorf("read placement: %w", err)
	}
	return all[0], nil
}

// placements reads rows of (placement, slot, region), in order.
func (d *shaper) placements(ctx context.Context, read statement) ([]inForce, error) {
	rows, _ := d.conn.Query(ctx, d.sql.text(read)) // ForEachRow returns the error
	var numbers []int64
	homes := map[int64]*slotRegions{}
	var number, slot int64
	var region string
	_, err := pgx.ForEachRow(rows, []any{&number, &slot, &region}, func() error {
		if homes[number] == nil {
			numbers, homes[number] = append(numbers, number), &slotRegions{}
		}
		return homes[number].put(slot, region)
	})
	if err != nil {
		return nil, err
	}
	all := make([]inForce, len(numbers))
	for i, n := range numbers {
		if err := homes[n].complete(); err != nil {
			return nil, fmt.Errorf("placement %d: %w", n, err)
		}
		all[i] = inForce{number: n, homes: homes[n].regions}
	}
	return all, nil
}
