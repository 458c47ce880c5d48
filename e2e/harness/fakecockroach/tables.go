package fakecockroach

import (
	"context"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5"
)

// tableName matches a table name with an optional schema, and captures only the name.
const tableName = `(?:"?\w+"?\.)?` + namePattern

// tableRewrites returns the rewrites for CockroachDB's forms of ALTER TABLE.
func (s *Server) tableRewrites() []rewrite {
	return []rewrite{
		whole(`ALTER TABLE (?:IF EXISTS )?`+tableName+` CONFIGURE ZONE USING ([a-z_.]+) = (.+)`, s.configureZone),
		whole(`ALTER TABLE (?:IF EXISTS )?`+tableName+` SET LOCALITY REGIONAL BY ROW AS `+namePattern, s.setLocality),
		whole(`ALTER TABLE (?:IF EXISTS )?`+tableName+` SET \((.*)\)`, setParameters),
		whole(`ALTER TABLE (?:IF EXISTS )?`+tableName+` DROP COLUMN (?:IF EXISTS )?`+namePattern, s.dropColumn),
	}
}

// runInGateway makes the emulator run the given Go function, if not nil, in place of the statement's SQL. PostgreSQL
// receives only a no-op. The client's reply carries the given command tag, such as "ALTER TABLE".
func (st *statement) runInGateway(tag string, do action) {
	st.sql = noopSQL
	st.tag = tag
	st.do = do
}

var (
	localityPattern = regexp.MustCompile(`(?i) LOCALITY (GLOBAL|REGIONAL BY ROW AS ` + namePattern + `)$`)
	createPattern   = regexp.MustCompile(`(?i)^CREATE TABLE (?:IF NOT EXISTS )?` + tableName)
	textPattern     = regexp.MustCompile(`\bTEXT\b`)
)

// createTable removes the LOCALITY clause from the statement, and stores the locality in emulated.localities.
// It also makes TEXT columns compare bytewise, as on CockroachDB.
func (s *Server) createTable(st *statement, _ []string) *refusal {
	table := createPattern.FindStringSubmatch(st.sql)
	if table == nil {
		return refuse(notSupported, "this form of CREATE TABLE is not emulated")
	}

	var locality, column string
	if match := localityPattern.FindStringSubmatch(st.sql); match != nil {
		locality = localityKind(match[1])
		column = identifier(match[2])
		st.sql = localityPattern.ReplaceAllString(st.sql, "")
	}

	st.sql = textPattern.ReplaceAllString(st.sql, `TEXT COLLATE "C"`)
	if locality == "" {
		return nil
	}

	saveLocality := func(ctx context.Context, sess *session) *refusal {
		return s.saveLocality(ctx, sess.database, identifier(table[1]), locality, column, "DO NOTHING")
	}
	st.do = func(ctx context.Context, sess *session) *refusal { return s.checkMultiRegion(ctx, sess.database) }
	st.after = saveLocality
	return nil
}

func (s *Server) checkMultiRegion(ctx context.Context, database string) *refusal {
	return s.withRegions(ctx, database, "set locality", func(_ *pgx.Conn, current regionConfig) *refusal {
		if current.primary == "" {
			return refuse("42P16", "cannot set LOCALITY on a table in a database that is not multi-region enabled")
		}
		return nil
	})
}

// localityKind returns the text of a LOCALITY clause in upper case, without the name of the region column. For
// example, "REGIONAL BY ROW AS region" becomes "REGIONAL BY ROW".
func localityKind(locality string) string {
	if strings.HasPrefix(strings.ToUpper(locality), "REGIONAL BY ROW") {
		return regionalByRow
	}
	return strings.ToUpper(locality)
}

const regionalByRow = "REGIONAL BY ROW"

// saveLocality stores a table's locality in the table emulated.localities.
func (s *Server) saveLocality(ctx context.Context, database, table, locality, column, conflict string) *refusal {
	err := s.withAdminConn(ctx, database, func(conn *pgx.Conn) error {
		_, err := conn.Exec(ctx, `INSERT INTO emulated.localities (table_name, locality, region_column) VALUES ($1, $2, $3)
			ON CONFLICT (table_name) `+conflict, table, locality, column)
		return err
	})

	s.localities.Clear()
	return asRefusal("set locality", err)
}

func (s *Server) setLocality(st *statement, match []string) *refusal {
	table := identifier(match[1])
	column := identifier(match[2])

	st.runInGateway("ALTER TABLE", func(ctx context.Context, sess *session) *refusal {
		if r := s.checkMultiRegion(ctx, sess.database); r != nil {
			return r
		}
		if r := s.checkRegionColumn(ctx, sess.database, table, column); r != nil {
			return r
		}

		return s.saveLocality(ctx, sess.database, table, regionalByRow, column,
			"DO UPDATE SET locality = excluded.locality, region_column = excluded.region_column")
	})
	return nil
}

// checkRegionColumn checks the column named in REGIONAL BY ROW AS. The column must be NOT NULL and have the type
// crdb_internal_region.
func (s *Server) checkRegionColumn(ctx context.Context, database, table, column string) *refusal {
	var kind string
	var nullable bool
	err := s.withAdminConn(ctx, database, func(conn *pgx.Conn) error {
		return conn.QueryRow(ctx, `SELECT udt_name::TEXT, is_nullable = 'YES' FROM information_schema.columns
			WHERE table_name = $1 AND column_name = $2`, table, column).Scan(&kind, &nullable)
	})

	switch {
	case err != nil:
		return refuse("42703", "column %q of table %q: %v", column, table, err)
	case kind != "crdb_internal_region":
		return refuse("42P16", "cannot use column %q for REGIONAL BY ROW AS: it has type %s", column, kind)
	case nullable:
		return refuse("42P16", "cannot use column %q for REGIONAL BY ROW table as it may contain NULL values", column)
	default:
		return nil
	}
}

// dropColumn refuses a DROP COLUMN of the column that holds each row's region. It forwards any other DROP COLUMN to
// PostgreSQL.
func (s *Server) dropColumn(st *statement, match []string) *refusal {
	table := identifier(match[1])
	column := identifier(match[2])

	st.do = func(ctx context.Context, sess *session) *refusal {
		var isRegionColumn bool
		err := s.withAdminConn(ctx, sess.database, func(conn *pgx.Conn) error {
			return conn.QueryRow(ctx, "SELECT EXISTS (SELECT 1 FROM emulated.localities WHERE table_name = $1 AND region_column = $2)",
				table, column).Scan(&isRegionColumn)
		})
		if err == nil && isRegionColumn {
			return refuse("42P16", "cannot drop column %q as it is used to store the region in a REGIONAL BY ROW table", column)
		}
		return asRefusal("drop column", err)
	}
	return nil
}

func (s *Server) configureZone(st *statement, match []string) *refusal {
	if !strings.EqualFold(match[2], "gc.ttlseconds") {
		return refuse(notSupported, "CONFIGURE ZONE USING %s is not emulated", match[2])
	}

	st.runInGateway("CONFIGURE ZONE 1", func(ctx context.Context, sess *session) *refusal {
		err := s.withAdminConn(ctx, sess.database, func(conn *pgx.Conn) error {
			_, err := conn.Exec(ctx, `INSERT INTO emulated.zones (table_name, variable, value)
				SELECT (SELECT min(tablename::TEXT) FROM pg_tables WHERE tablename = $1), $2, $3
					ON CONFLICT (table_name, variable) DO UPDATE SET value = excluded.value`, identifier(match[1]), strings.ToLower(match[2]), match[3])
			return err
		})
		s.ttls.Clear()
		return asRefusal("configure zone", err)
	})
	return nil
}

// setParameters accepts and ignores the storage parameters that Likewise sets.
func setParameters(st *statement, match []string) *refusal {
	known := regexp.MustCompile(`^(ttl_expiration_expression|ttl_job_cron|ttl_delete_batch_size|ttl_delete_rate_limit|schema_locked)$`)
	for parameter := range strings.SplitSeq(regexp.MustCompile(`'[^']*'`).ReplaceAllString(match[2], "''"), ",") {
		key, _, _ := strings.Cut(strings.TrimSpace(parameter), " ")
		if !known.MatchString(key) {
			return refuse("22023", "invalid storage parameter %q", key)
		}
	}

	st.runInGateway("ALTER TABLE", nil)
	return nil
}

// createRole emulates CREATE ROLE IF NOT EXISTS, which PostgreSQL lacks.
func createRole(st *statement, match []string) *refusal {
	role := identifier(match[1])
	st.tag = "CREATE ROLE"
	st.sql = "DO " + literal("BEGIN CREATE ROLE "+pgx.Identifier{role}.Sanitize()+match[2]+
		"; EXCEPTION WHEN duplicate_object OR unique_violation THEN NULL; END")
	return nil
}

func (s *Server) setSetting(st *statement, match []string) *refusal {
	if _, ok := clusterSettings()[strings.ToLower(match[1])]; !ok {
		return refuse(unknownObject, "unknown cluster setting %q", match[1])
	}

	st.runInGateway("SET CLUSTER SETTING", func(ctx context.Context, sess *session) *refusal {
		err := s.withAdminConn(ctx, sess.database, func(conn *pgx.Conn) error {
			_, err := conn.Exec(ctx,
				`INSERT INTO emulated.settings (name, value) VALUES ($1, $2) ON CONFLICT (name) DO UPDATE SET value = excluded.value`,
				match[1], strings.Trim(match[2], "'"))
			return err
		})
		return asRefusal("set cluster setting", err)
	})
	return nil
}
