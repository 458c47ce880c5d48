package fakecockroach

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// metadataDDL creates the tables for a database's CockroachDB-specific state. The state is
// stored in the database, so that all emulated nodes share the state, and a copy of the database includes it.
const metadataDDL = `
CREATE SCHEMA IF NOT EXISTS emulated;
CREATE TABLE IF NOT EXISTS emulated.regions (region TEXT PRIMARY KEY, is_primary BOOL NOT NULL);
CREATE TABLE IF NOT EXISTS emulated.goals (one BOOL PRIMARY KEY DEFAULT true CHECK (one), survive TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS emulated.localities (table_name TEXT PRIMARY KEY, locality TEXT NOT NULL, region_column TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS emulated.zones (table_name TEXT, variable TEXT, value TEXT NOT NULL, PRIMARY KEY (table_name, variable));
CREATE TABLE IF NOT EXISTS emulated.settings (name TEXT PRIMARY KEY, value TEXT NOT NULL);
GRANT USAGE ON SCHEMA emulated TO PUBLIC;
GRANT SELECT ON ALL TABLES IN SCHEMA emulated TO PUBLIC;`

// metadataLock is the advisory lock that serialises runs of metadataDDL.
const metadataLock = 20251130

// withAdminConn runs work on a pooled connection to database, as the PostgreSQL superuser.
func (s *Server) withAdminConn(ctx context.Context, database string, work func(*pgx.Conn) error) error {
	ctx, cancel := context.WithTimeout(ctx, operationTimeout)
	defer cancel()

	pool, err := s.adminPool(ctx, database)
	if err != nil {
		return err
	}
	return pool.AcquireFunc(ctx, func(conn *pgxpool.Conn) error { return work(conn.Conn()) })
}

func (s *Server) adminPool(ctx context.Context, database string) (*pgxpool.Pool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if pool := s.pools[database]; pool != nil {
		return pool, nil
	}

	cfg, err := pgxpool.ParseConfig(s.upstream)
	if err != nil {
		return nil, fmt.Errorf("parsing the database's URL: %w", err)
	}

	cfg.ConnConfig.Database = database
	s.pools[database], err = pgxpool.NewWithConfig(ctx, cfg)
	return s.pools[database], err
}

// ensureMetadata creates a database's metadata tables if they are missing.
func (s *Server) ensureMetadata(ctx context.Context, database string) error {
	if _, done := s.hasMetadata.Load(database); done {
		return nil
	}

	err := s.withAdminConn(ctx, database, func(conn *pgx.Conn) error {
		return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
			if _, err := tx.Exec(ctx, "SELECT pg_advisory_xact_lock($1)", int64(metadataLock)); err != nil {
				return err
			}
			_, err := tx.Exec(ctx, metadataDDL, pgx.QueryExecModeSimpleProtocol)
			return err
		})
	})

	if err == nil {
		s.hasMetadata.Store(database, true)
	}
	return err
}

// regionConfig holds a database's regions.
type regionConfig struct {
	primary string
	regions []string
}

// databaseRewrites returns the rewrites for ALTER DATABASE.
// The emulator runs these statements in Go instead of forwarding them to PostgreSQL.
func (s *Server) databaseRewrites() []rewrite {
	run := func(do func(context.Context, []string) *refusal) rewriteFunc {
		return func(st *statement, match []string) *refusal {
			st.runInGateway("ALTER DATABASE", func(ctx context.Context, _ *session) *refusal { return do(ctx, match) })
			return nil
		}
	}

	return []rewrite{
		whole(`ALTER DATABASE `+namePattern+` SET PRIMARY REGION `+namePattern, run(s.setPrimary)),
		whole(`ALTER DATABASE `+namePattern+` ADD REGION IF NOT EXISTS `+namePattern, run(s.addRegion)),
		whole(`ALTER DATABASE `+namePattern+` SURVIVE (REGION|ZONE) FAILURE`, run(s.survive)),
	}
}

// checkRegion refuses a region outside the cluster.
func (s *Server) checkRegion(region string) *refusal {
	if !slices.Contains(s.options.Regions, region) {
		return refuse("42602", "region %q does not exist; valid regions: %s", region, strings.Join(s.options.Regions, ", "))
	}
	return nil
}

// storeFirstRegion makes the database of conn multi-region. It creates the enum type crdb_internal_region, and saves
// the primary region and the default survival goal in the emulator's metadata tables.
func storeFirstRegion(ctx context.Context, conn *pgx.Conn, region string) error {
	batch := &pgx.Batch{}
	batch.Queue("CREATE TYPE public.crdb_internal_region AS ENUM (" + literal(region) + ")")
	batch.Queue("INSERT INTO emulated.regions (region, is_primary) VALUES ($1, true)", region)
	batch.Queue("INSERT INTO emulated.goals (survive) VALUES ('zone')")
	return conn.SendBatch(ctx, batch).Close()
}

// withRegions reads a database's region configuration and passes it to work.
func (s *Server) withRegions(ctx context.Context, database, operation string, work func(*pgx.Conn, regionConfig) *refusal) *refusal {
	var refused *refusal
	if err := s.ensureMetadata(ctx, database); err != nil {
		return refuse(noDatabase, "database %q does not exist: %v", database, err)
	}

	err := s.withAdminConn(ctx, database, func(conn *pgx.Conn) error {
		var current regionConfig
		err := conn.QueryRow(ctx, `SELECT coalesce(array_agg(region ORDER BY region), '{}'), coalesce(max(region) FILTER (WHERE is_primary), '')
			FROM emulated.regions`).Scan(&current.regions, &current.primary)
		if err != nil {
			return err
		}

		refused = work(conn, current)
		return nil
	})
	if err != nil {
		return failure(operation, err)
	}
	return refused
}

func (s *Server) setPrimary(ctx context.Context, match []string) *refusal {
	region := identifier(match[2])
	return s.withRegions(ctx, identifier(match[1]), "set primary region", func(conn *pgx.Conn, current regionConfig) *refusal {
		if current.primary == "" {
			if r := s.checkRegion(region); r != nil {
				return r
			}
			return asRefusal("set primary region", storeFirstRegion(ctx, conn, region))
		}

		if !slices.Contains(current.regions, region) {
			return refuse("42602", "region %q has not been added to the database", region)
		}

		_, err := conn.Exec(ctx, "UPDATE emulated.regions SET is_primary = region = $1", region)
		return asRefusal("set primary region", err)
	})
}

func (s *Server) addRegion(ctx context.Context, match []string) *refusal {
	region := identifier(match[2])
	return s.withRegions(ctx, identifier(match[1]), "add region", func(conn *pgx.Conn, current regionConfig) *refusal {
		switch {
		case current.primary == "":
			return refuse("42602", "cannot add region %q to database: it has no primary region", region)
		case slices.Contains(current.regions, region):
			return nil
		}

		if r := s.checkRegion(region); r != nil {
			return r
		}

		_, err := conn.Exec(ctx, "ALTER TYPE public.crdb_internal_region ADD VALUE IF NOT EXISTS "+literal(region))
		if err == nil {
			_, err = conn.Exec(ctx, "INSERT INTO emulated.regions (region, is_primary) VALUES ($1, false)", region)
		}
		return asRefusal("add region", err)
	})
}

func (s *Server) survive(ctx context.Context, match []string) *refusal {
	goal := strings.ToLower(match[2])
	return s.withRegions(ctx, identifier(match[1]), "survive", func(conn *pgx.Conn, current regionConfig) *refusal {
		if current.primary == "" {
			return refuse("42602", "database must have associated regions before a survival goal can be set")
		}

		if goal == "region" && len(current.regions) < 3 {
			return refuse("42602", "at least 3 regions are required for surviving a region failure")
		}

		_, err := conn.Exec(ctx, "UPDATE emulated.goals SET survive = $1", goal)
		return asRefusal("survive", err)
	})
}

func asRefusal(operation string, err error) *refusal {
	if err != nil {
		return failure(operation, err)
	}
	return nil
}

// showQuery maps a SHOW statement to the query that emulates it.
type showQuery struct {
	pattern string
	sql     string
}

func (s *Server) showQueries() []showQuery {
	return []showQuery{
		{pattern: `SHOW REGIONS FROM CLUSTER`, sql: s.clusterRegions()},
		{pattern: `SHOW REGIONS FROM DATABASE`, sql: `SELECT current_database()::TEXT AS database,
			region, is_primary AS "primary", '{}'::TEXT[] AS zones
				FROM emulated.regions ORDER BY is_primary DESC, region`},
		{pattern: `SHOW SURVIVAL GOAL FROM DATABASE`, sql: `SELECT current_database()::TEXT AS database, survive AS survival_goal
			FROM emulated.goals`},
		// The emulator runs no background jobs, not even for schema changes, so SHOW JOBS never lists a running job.
		{pattern: `SHOW JOBS`, sql: `SELECT 0::INT8 AS job_id, ''::TEXT AS job_type, ''::TEXT AS description,
			''::TEXT AS user_name, ''::TEXT AS status,
				now() AS created, now() AS started, now() AS finished, now() AS modified, 0::FLOAT4 AS fraction_completed WHERE false`},
		{pattern: `SHOW TABLES`, sql: `SELECT t.table_schema::TEXT AS schema_name, t.table_name::TEXT AS table_name, 'table'::TEXT AS type,
				l.locality || CASE WHEN l.region_column <> '' AND l.locality = 'REGIONAL BY ROW' THEN ' AS ' || l.region_column ELSE '' END AS locality
				FROM information_schema.tables AS t LEFT JOIN emulated.localities AS l ON l.table_name = t.table_name
				WHERE t.table_schema NOT IN ('pg_catalog', 'information_schema', 'emulated')`},
	}
}

// showRewrites returns the rewrites for SHOW statements that act as a table, as in SELECT * FROM [SHOW TABLES].
func (s *Server) showRewrites() []rewrite {
	var rewrites []rewrite
	for _, sh := range s.showQueries() {
		rewrites = append(rewrites, clause(`\[`+sh.pattern+`\]`, func(st *statement, match []string) *refusal {
			st.sql = strings.Replace(st.sql, match[0], "("+sh.sql+") AS shown", 1)
			return nil
		}))
	}
	return rewrites
}

func (s *Server) clusterRegions() string {
	rows := make([]string, len(s.options.Regions))
	for i, region := range s.options.Regions {
		rows[i] = "(" + literal(region) + "::TEXT, '{}'::TEXT[])"
	}
	return "SELECT region, zones FROM (VALUES " + strings.Join(rows, ", ") + ") AS r (region, zones)"
}
