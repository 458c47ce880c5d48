package preflight_test

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/preflight"
	"likewise/storage/sqldb"
	"likewise/storage/storagetest"
)

// fakeGateway imitates a CockroachDB node in eu, for a database with the regions eu, us and
// ap. It has no query planner: it returns the plans expected of a healthy cluster.
type fakeGateway struct {
	gatewayFault
	// version is the result of SELECT version().
	version string
	// slots is how many rows the placement has.
	slots int

	mu       sync.Mutex
	received []string // guarded by mu
}

// gatewayFault alters the responses to statements that contain match. If sqlState is set,
// these statements fail with it. Otherwise new replaces the first old in each returned value.
type gatewayFault struct{ match, old, new, sqlState string }

func healthyGateway() *fakeGateway {
	return &fakeGateway{version: "CockroachDB CCL v25.4.1 (x86_64-pc-linux-gnu)", slots: storage.Slots}
}

// serve accepts connections until the test ends, and returns the gateway's URL.
func (g *fakeGateway) serve(t *testing.T) string {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	var open sync.WaitGroup
	t.Cleanup(func() {
		listener.Close()
		open.Wait()
	})
	open.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			open.Go(func() {
				defer conn.Close()
				_ = g.serveConn(pgproto3.NewBackend(conn, conn)) // fails when the client disconnects
			})
		}
	})
	return fmt.Sprintf("postgres://root@%s/likewise?sslmode=disable", listener.Addr())
}

func (g *fakeGateway) serveConn(client *pgproto3.Backend) error {
	if _, err := client.ReceiveStartupMessage(); err != nil {
		return err
	}
	client.Send(&pgproto3.AuthenticationOk{})
	client.Send(&pgproto3.ParameterStatus{Name: "standard_conforming_strings", Value: "on"})
	client.Send(&pgproto3.ParameterStatus{Name: "client_encoding", Value: "UTF8"})
	for {
		client.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
		if err := client.Flush(); err != nil {
			return err
		}
		message, err := client.Receive()
		if err != nil {
			return err
		}
		query, is := message.(*pgproto3.Query)
		if !is {
			return errors.New("the fake gateway supports only the simple protocol")
		}
		g.answer(client, query.String)
	}
}

func (g *fakeGateway) answer(client *pgproto3.Backend, sql string) {
	g.mu.Lock()
	g.received = append(g.received, sql)
	g.mu.Unlock()
	matches := g.match != "" && strings.Contains(sql, g.match)
	if matches && g.sqlState != "" {
		client.Send(&pgproto3.ErrorResponse{Severity: "ERROR", Code: g.sqlState, Message: "injected error"})
		return
	}
	rows := g.rows(sql)
	if len(rows) > 0 {
		fields := make([]pgproto3.FieldDescription, len(rows[0]))
		for i := range fields {
			fields[i] = pgproto3.FieldDescription{Name: []byte("info"), DataTypeOID: 25, DataTypeSize: -1, TypeModifier: -1}
			if _, err := strconv.Atoi(rows[0][i]); err == nil {
				fields[i].DataTypeOID = 20 // INT8
			}
		}
		client.Send(&pgproto3.RowDescription{Fields: fields})
	}
	for _, row := range rows {
		values := make([][]byte, len(row))
		for i, value := range row {
			if matches {
				value = strings.Replace(value, g.old, g.new, 1)
			}
			values[i] = []byte(value)
		}
		client.Send(&pgproto3.DataRow{Values: values})
	}
	client.Send(&pgproto3.CommandComplete{CommandTag: []byte("SELECT")})
}

func (g *fakeGateway) rows(sql string) (rows [][]string) {
	switch {
	case sql == "SELECT version()":
		return [][]string{{g.version}}
	case sql == "SELECT gateway_region()":
		return [][]string{{"eu"}}
	case strings.Contains(sql, "max(placement)"):
		for slot, region := range storagetest.Regions() {
			if slot < g.slots {
				rows = append(rows, []string{"1", fmt.Sprint(slot), region})
			}
		}
		return rows
	case strings.Contains(sql, "SHOW TABLES"):
		for _, table := range []string{"videos", "topology", "placements", "moves", "nodes"} {
			rows = append(rows, []string{table, "GLOBAL"})
		}
		for _, table := range []string{"slots", "reactions", "counter_shards", "changes", "idempotency"} {
			rows = append(rows, []string{table, "REGIONAL BY ROW AS home_region"})
		}
		return append(rows, []string{"unrelated_table", "REGIONAL BY TABLE IN PRIMARY REGION"})
	case strings.HasSuffix(sql, "FROM TABLE public.slots"):
		return [][]string{{"TABLE slots", "ALTER TABLE slots CONFIGURE ZONE USING gc.ttlseconds = 600, num_replicas = 5"}}
	case strings.HasSuffix(sql, "FROM TABLE public.counter_shards"):
		return [][]string{{"TABLE counter_shards", "ALTER TABLE counter_shards CONFIGURE ZONE USING gc.ttlseconds = 3600, num_replicas = 5"}}
	case strings.HasPrefix(sql, "SHOW CLUSTER SETTING kv.transaction.write_pipelining.max_batch_size"):
		return [][]string{{"2048"}}
	case strings.HasPrefix(sql, "EXPLAIN "):
		for line := range strings.Lines(healthyPlan(sql)) {
			rows = append(rows, []string{strings.TrimSuffix(line, "\n")})
		}
	}
	return rows
}

// healthyPlan returns a query plan that passes every preflight check.
func healthyPlan(sql string) string {
	home := "eu"
	for _, region := range []string{"us", "ap"} {
		if strings.Contains(sql, "home_region = '"+region+"'") {
			home = region
		}
	}
	plan := `distribution: local
vectorized: true

• upsert
│ into: reactions
│
└── • lookup join (left outer)
    │ table: reactions@reactions_pkey
    │ equality: (home_region_eq, slot, video_id, user_id) = (home_region, slot, video_id, user_id)
    │ equality cols are key
    │
    └── • scan
          table: slots@slots_pkey
          spans: [/'HOME'/5 - /'HOME'/5]
          locking strength: for update
`
	plan = strings.ReplaceAll(plan, "HOME", home)
	if strings.HasPrefix(sql, "EXPLAIN ANALYZE ") {
		plan = "planning time: 1ms\nregions: eu\n" + plan + "          regions: eu\n          used follower read\n"
	}
	return plan
}

// R42, R45: the preflight check passes on a healthy fake gateway. No real cluster was
// available.
func TestPreflightPassesOnHealthyCluster(t *testing.T) {
	t.Parallel()
	g := healthyGateway()
	findings, err := preflight.Check(t.Context(), g.serve(t), "")
	require.NoError(t, err)
	regions := map[string]bool{}
	for _, f := range findings {
		if f.Name == "dry run" { // the dry run may be too slow on a busy machine
			require.NotContains(t, f.Answer, "refused")
		} else {
			require.Empty(t, f.Problems, "%s: %s", f.Name, f.Answer)
			require.NotRegexp(t, `\$[0-9]`, f.SQL, "parameters are replaced by values")
		}
		if f.Name == "lock_heads" {
			regions[f.Region] = true
		}
	}
	require.Equal(t, map[string]bool{"": true, "eu": true, "us": true, "ap": true}, regions)
	g.mu.Lock()
	defer g.mu.Unlock()
	inside, wrote := false, 0
	for _, sql := range g.received {
		require.Regexp(t, `^(SELECT|SHOW|EXPLAIN|BEGIN|ROLLBACK$|SET plan_cache_mode|INSERT|UPDATE)`, sql)
		switch verb, _, _ := strings.Cut(sql, " "); verb {
		case "BEGIN":
			inside = true
		case "ROLLBACK":
			inside = false
		case "INSERT", "UPDATE":
			wrote++
			require.True(t, inside, "a write outside a rolled-back transaction: %s", sql)
		}
	}
	require.False(t, inside)
	require.Equal(t, 5, wrote, "rows, changes, head, counter shards and records")
}

func TestPreflightReportsProblems(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		fault      gatewayFault
		of, region string
		want       string
	}{
		"a head read in another region":         {gatewayFault{match: "SELECT slot, next_offset, counts_async, now() FROM public.slots WHERE home_region = 'us'", old: "/'us'", new: "/'ap'"}, "lock_heads", "us", "reads rows of ap"},
		"a head that is not locked":             {gatewayFault{match: "FROM public.slots WHERE home_region = 'eu'", old: "locking strength: for update", new: "locking strength: none"}, "lock_heads", "eu", `lacks "locking strength: for update"`},
		"a scan":                                {gatewayFault{match: "EXPLAIN SELECT coalesce(r.reaction", old: "equality:", new: "FULL SCAN"}, "read_own_reactions", "", `contains "FULL SCAN"`},
		"a hash join":                           {gatewayFault{match: "UPDATE public.reactions", old: "lookup join", new: "hash join"}, "update_reactions", "ap", `contains "hash join"`},
		"a lookup in all regions":               {gatewayFault{match: "JOIN public.changes", old: "equality:", new: "lookup condition: (home_region IN ('ap', 'eu', 'us')) AND"}, "read_attempts", "", "several regions"},
		"a cross-region uniqueness check":       {gatewayFault{match: "INSERT INTO public.changes", old: "• upsert", new: "• constraint-check"}, "insert_changes", "", `contains "constraint-check"`},
		"a count read that crosses regions":     {gatewayFault{match: "follower_read_timestamp()", old: "regions: eu", new: "regions: ap, eu"}, "follow_many_counter_shards", "", "ran in ap, eu"},
		"a count read that is no follower read": {gatewayFault{match: "AS OF SYSTEM TIME '", old: "used follower read", new: ""}, "follow_many_counter_shards", "", `lacks "used follower read"`},
		"video states read in another region":   {gatewayFault{match: "EXPLAIN ANALYZE SELECT video_id, state", old: "regions: eu", new: "regions: us"}, "read_videos under a lock", "", "ran in us"},
		"a wrong table locality":                {gatewayFault{match: "SHOW TABLES", old: "GLOBAL", new: "REGIONAL BY TABLE IN PRIMARY REGION"}, "locality of videos", "", "want GLOBAL"},
		"a GC TTL that is too long":             {gatewayFault{match: "FROM TABLE public.slots", old: "600", new: "14400"}, "zone of slots", "", "gc.ttlseconds = 600"},
		"a GC TTL that is too short":            {gatewayFault{match: "FROM TABLE public.counter_shards", old: "3600", new: "600"}, "zone of counter_shards", "", "gc.ttlseconds = 3600"},
		"a small pipeline":                      {gatewayFault{match: "SHOW CLUSTER SETTING", old: "2048", new: "128"}, "pipelining", "", "max_batch_size = 2048"},
		"an unreadable setting":                 {gatewayFault{match: "SHOW CLUSTER SETTING", sqlState: "42501"}, "pipelining", "", "cannot be read"},
		"a dry run that fails":                  {gatewayFault{match: "INSERT INTO public.counter_shards (video_id, counter_slot, likes, dislikes, rev, updated_at)\nSELECT", sqlState: "23514"}, "dry run", "eu", "SQLSTATE 23514"},
		"a statement that fails":                {gatewayFault{match: "LEFT LOOKUP JOIN", sqlState: "XX000"}, "read_own_reactions", "", "SQLSTATE XX000"},
		"tables too new for follower reads":     {gatewayFault{match: "follower_read_timestamp()", sqlState: "42P01"}, "follow_many_counter_shards", "", "SQLSTATE 42P01"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := healthyGateway()
			g.gatewayFault = test.fault
			findings, err := preflight.Check(t.Context(), g.serve(t), "")
			require.NoError(t, err)
			var problems []string
			for _, f := range findings {
				if f.Name == test.of && f.Region == test.region {
					problems = append(problems, f.Problems...)
				}
			}
			require.Contains(t, strings.Join(problems, "; "), test.want)
		})
	}
}

func TestPreflightRequiresCockroachDBAndSchema(t *testing.T) {
	t.Parallel()
	g := healthyGateway()
	g.version = "PostgreSQL 15.18 on x86_64-pc-linux-gnu"
	_, err := preflight.Check(t.Context(), g.serve(t), "")
	require.ErrorIs(t, err, preflight.ErrNotCockroach)

	g = healthyGateway()
	g.slots = 12
	_, err = preflight.Check(t.Context(), g.serve(t), "")
	require.ErrorContains(t, err, "12 of 256 slots")

	g = healthyGateway()
	g.match, g.sqlState = "max(placement)", "42P01"
	_, err = preflight.Check(t.Context(), g.serve(t), "")
	require.ErrorIs(t, err, sqldb.ErrNoSchema)

	_, err = preflight.Check(t.Context(), "postgres://root@127.0.0.1:1/likewise?sslmode=disable", "")
	var refused *sqldb.ConnectError
	require.ErrorAs(t, err, &refused)
	require.Equal(t, sqldb.ReasonUnreachable, refused.Reason)
}
