package fakecockroach

import (
	"context"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5"
)

// tableName matches a table name with an optional schema, and captures only the name.
const tableName = `(?:"?\w+"?\.)?` + name

// tableRewrites returns the rewrites for CockroachDB's forms of ALTER TABLE.
func (s *Server) tableRewrites(whole func(string, func(*statement, []string) *refusal) rewrite) []rewrite {
	return []rewrite{
		whole(`ALTER TABLE (?:IF EXISTS )?`+tableName+` CONFIGURE ZONE USING ([a-z_.]+) = (.+)`, s.configureZone),
		whole(`ALTER TABLE (?:IF EXISTS )?`+tableName+` SET LOCALITY REGIONAL BY ROW AS `+name, s.setLocality),
		whole(`ALTER TABLE (?:IF EXISTS )?`+tableName+` SET \((.*)\)`, setParameters),
		whole(`ALTER TABLE (?:IF EXISTS )?`+tableName+` DROP COLUMN (?:IF EXISTS )?`+name, s.dropColumn),
	}
}

// inGateway returns a rewrite function that makes the gateway execute the statement instead of
// PostgreSQL.
func inGateway(tag string, do func(found []string) action) func(*statement, []string) *refusal {
	return func(st *statement, found []string) *refusal {
		st.sql, st.tag = noopSQL, tag
		if do != nil {
			st.do = do(found)
		}
		return nil
	}
}

var (
	localityPattern = regexp.MustCompile(`(?i) LOCALITY (GLOBAL|REGIONAL BY ROW AS ` + name + `)$`)
	createPattern   = regexp.MustCompile(`(?i)^CREATE TABLE (?:IF NOT EXISTS )?` + tableName)
	textPattern     = regexp.MustCompile(`\bTEXT\b`)
)

// createTable moves the LOCALITY clause from the statement to the metadata. It makes TEXT
// columns compare bytewise, as on CockroachDB.
func (s *Server) createTable(st *statement, _ []string) *refusal {
	table := createPattern.FindStringSubmatch(st.sql)
	if table == nil {
		return refuse(notSupported, "this form of CREATE TABLE is not emulated")
	}
	locality, column := "", ""
	if found := localityPattern.FindStringSubmatch(st.sql); found != nil {
		locality, column = localityKind(found[1]), identifier(found[2])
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

// localityKind returns a locality without its region column.
func localityKind(clause string) string {
	if strings.HasPrefix(strings.ToUpper(clause), "REGIONAL BY ROW") {
		return byRow
	}
	return strings.ToUpper(clause)
}

const byRow = "REGIONAL BY ROW"

// saveLocality stores a table's locality in the metadata.
func (s *Server) saveLocality(ctx context.Context, database, table, locality, column, conflict string) *refusal {
	err := s.admin(ctx, database, func(conn *pgx.Conn) error {
		_, err := conn.Exec(ctx, `INSERT INTO emulated.localities (table_name, locality, region_column) VALUES ($1, $2, $3)
			ON CONFLICT (table_name) `+conflict, table, locality, column)
		return err
	})
	s.localities.Clear()
	return asRefusal("set locality", err)
}

func (s *Server) setLocality(st *statement, found []string) *refusal {
	return inGateway("ALTER TABLE", func(found []string) action {
		table, column := identifier(found[1]), identifier(found[2])
		return func(ctx context.Context, sess *session) *refusal {
			if r := s.checkMultiRegion(ctx, sess.database); r != nil {
				return r
			}
			if r := s.checkRegionColumn(ctx, sess.database, table, column); r != nil {
				return r
			}
			return s.saveLocality(ctx, sess.database, table, byRow, column,
				"DO UPDATE SET locality = excluded.locality, region_column = excluded.region_column")
		}
	})(st, found)
}

// checkRegionColumn refuses a column that cannot be a table's region column.
func (s *Server) checkRegionColumn(ctx context.Context, database, table, column string) *refusal {
	var kind string
	var nullable bool
	err := s.admin(ctx, database, func(conn *pgx.Conn) error {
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

// dropColumn refuses to drop a table's region column. PostgreSQL drops any other column.
func (s *Server) dropColumn(st *statement, found []string) *refusal {
	table, column := identifier(found[1]), identifier(found[2])
	st.do = func(ctx context.Context, sess *session) *refusal {
		var isRegionColumn bool
		err := s.admin(ctx, sess.database, func(conn *pgx.Conn) error {
			return conn.QueryRow(ctx, "SELECT EXISTS (SELECT 1 FROM emulated.localities WHERE table_name = $1 AND region_column = $2)", table, column).Scan(&isRegionColumn)
		})
		if err == nil && isRegionColumn {
			return refuse("42P16", "cannot drop column %q as it is used to store the region in a REGIONAL BY ROW table", column)
		}
		return asRefusal("drop column", err)
	}
	return nil
}

func (s *Server) configureZone(st *statement, found []string) *refusal {
	if !strings.EqualFold(found[2], "gc.ttlseconds") {
		return refuse(notSupported, "CONFIGURE ZONE USING %s is not emulated", found[2])
	}
	return inGateway("CONFIGURE ZONE 1", func(found []string) action {
		return func(ctx context.Context, sess *session) *refusal {
			err := s.admin(ctx, sess.database, func(conn *pgx.Conn) error {
				_, err := conn.Exec(ctx, `INSERT INTO emulated.zones (table_name, variable, value) SELECT (SELECT min(tablename::TEXT) FROM pg_tables WHERE tablename = $1), $2, $3
					ON CONFLICT (table_name, variable) DO UPDATE SET value = excluded.value`, identifier(found[1]), strings.ToLower(found[2]), found[3])
				return err
			})
			s.ttls.Clear()
			return asRefusal("configure zone", err)
		}
	})(st, found)
}

// setParameters accepts and ignores the storage parameters that Likewise sets.
func setParameters(st *statement, found []string) *refusal {
	known := regexp.MustCompile(`^(ttl_expiration_expression|ttl_job_cron|ttl_delete_batch_size|ttl_delete_rate_limit|schema_locked)$`)
	for parameter := range strings.SplitSeq(regexp.MustCompile(`'[^']*'`).ReplaceAllString(found[2], "''"), ",") {
		key, _, _ := strings.Cut(strings.TrimSpace(parameter), " ")
		if !known.MatchString(key) {
			return refuse("22023", "invalid storage parameter %q", key)
		}
	}
	return inGateway("ALTER TABLE", nil)(st, found)
}

// createRole emulates CREATE ROLE IF NOT EXISTS, which PostgreSQL lacks.
func createRole(st *statement, found []string) *refusal {
	role := identifier(found[1])
	st.tag = "CREATE ROLE"
	st.sql = "DO " + literal("BEGIN CREATE ROLE "+pgx.Identifier{role}.Sanitize()+found[2]+"; EXCEPTION WHEN duplicate_object OR unique_violation THEN NULL; END")
	return nil
}

func (s *Server) setSetting(st *statement, found []string) *refusal {
	if _, ok := clusterSettings()[strings.ToLower(found[1])]; !ok {
		return refuse(unknownObject, "unknown cluster setting %q", found[1])
	}
	return inGateway("SET CLUSTER SETTING", func(found []string) action {
		return func(ctx context.Context, sess *session) *refusal {
			err := s.admin(ctx, sess.database, func(conn *pgx.Conn) error {
				_, err := conn.Exec(ctx, `INSERT INTO emulated.settings (name, value) VALUES ($1, $2) ON CONFLICT (name) DO UPDATE SET value = excluded.value`,
					found[1], strings.Trim(found[2], "'"))
				return err
			})
			return asRefusal("set cluster setting", err)
		}
	})(st, found)
}
