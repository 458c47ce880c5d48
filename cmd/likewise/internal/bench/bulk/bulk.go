// Package bulk reads and inserts many rows at once, bypassing the write path. Only benchmarks
// use it. It is written for PostgreSQL.
package bulk

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
)

// DB is one connection to a database. It is not safe for concurrent use.
type DB struct{ conn *pgx.Conn }

// connectTimeout limits how long Open waits for a connection.
const connectTimeout = 10 * time.Second

// Open connects. The caller closes the DB.
func Open(ctx context.Context, url string) (*DB, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return nil, fmt.Errorf("connect to the database: %w", err)
	}
	return &DB{conn}, nil
}

// Close ends the connection.
func (db *DB) Close(ctx context.Context) error {
	if err := db.conn.Close(ctx); err != nil {
		return fmt.Errorf("close the connection: %w", err)
	}
	return nil
}

// ServerInfo holds the server's properties that affect a measurement.
type ServerInfo struct {
	// Version names the database, such as "PostgreSQL 15.18".
	Version string
	// Durable means that a commit waits for the disk.
	Durable bool
}

// ServerInfo reads the server's version and durability.
func (db *DB) ServerInfo(ctx context.Context) (f ServerInfo, err error) {
	if err := db.conn.QueryRow(ctx, serverInfoSQL).Scan(&f.Version, &f.Durable); err != nil {
		return ServerInfo{}, fmt.Errorf("read the server's settings: %w", err)
	}
	return f, nil
}

// Totals are sums over a whole database.
type Totals struct {
	Videos int64 // videos with a reaction row or a counter shard
	// Likes and Dislikes are a recount of the reaction rows.
	Likes, Dislikes int64
	// Drift is Σ |stored − recounted| over videos, likes and dislikes.
	Drift int64
	// Changes is the number of log entries. Offsets is the number of offsets that the heads have
	// assigned.
	Changes, Offsets int64
}

// Totals compares all stored counts with a recount, in one snapshot. It reads whole tables.
func (db *DB) Totals(ctx context.Context) (t Totals, err error) {
	row := db.conn.QueryRow(ctx, totalsSQL)
	if err := row.Scan(&t.Videos, &t.Likes, &t.Dislikes, &t.Drift, &t.Changes, &t.Offsets); err != nil {
		return Totals{}, fmt.Errorf("compare counts with a recount: %w", err)
	}
	return t, nil
}

// DelayWrites simulates a slow disk. Every transaction that changes a reaction then holds its
// heads longer by the given duration.
func (db *DB) DelayWrites(ctx context.Context, by time.Duration) error {
	// DDL takes no parameters. A number is safe to format without quotes.
	text := fmt.Sprintf(slowSQL, by.Seconds())
	if _, err := db.conn.Exec(ctx, text, pgx.QueryExecModeSimpleProtocol); err != nil {
		return fmt.Errorf("slow the database: %w", err)
	}
	return nil
}
