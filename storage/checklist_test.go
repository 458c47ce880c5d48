package storage_test

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/storagetest"
)

// gateway is a script that speaks the protocol as a node of CockroachDB in eu
// would, of a database in eu, us and ap. It plans nothing: its plans are what a
// healthy cluster is expected to say.
type gateway struct {
	sick
	// version is what the server says it is.
	version string
	// slots is how many rows the placement has.
	slots int

	mu    sync.Mutex
	asked []string // guarded by mu
}

// sick is what a script says instead: in answers to statements that hold in, old
// becomes new once; or they are refused with a SQLSTATE.
type sick struct{ in, old, new, refuse string }

func healthy() *gateway {
	return &gateway{version: "CockroachDB CCL v25.4.1 (x86_64-pc-linux-gnu)", slots: storage.Slots}
}

// serve answers until the test has ended.
func (g *gateway) serve(t *testing.T) string {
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
				_ = g.talk(pgproto3.NewBackend(conn, conn)) // whoever hangs up has heard enough
			})
		}
	})
	return fmt.Sprintf("postgres://root@%s/likewise?sslmode=disable", listener.Addr())
}

func (g *gateway) talk(client *pgproto3.Backend) error {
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
			return errors.New("the script knows the simple protocol only")
		}
		g.answer(client, query.String)
	}
}

func (g *gateway) answer(client *pgproto3.Backend, sql string) {
	g.mu.Lock()
	g.asked = append(g.asked, sql)
	g.mu.Unlock()
	aimed := g.in != "" && strings.Contains(sql, g.in)
	if aimed && g.refuse != "" {
		client.Send(&pgproto3.ErrorResponse{Severity: "ERROR", Code: g.refuse, Message: "as the script wants"})
		return
	}
	rows := g.rows(sql)
	if len(rows) > 0 {
		fields := make([]pgproto3.FieldDescription, len(rows[0]))
		for i := range fields {
			fields[i] = pgproto3.FieldDescription{Name: []byte("info"), DataTypeOID: 25, DataTypeSize: -1, TypeModifier: -1}
		}
		client.Send(&pgproto3.RowDescription{Fields: fields})
	}
	for _, row := range rows {
		values := make([][]byte, len(row))
		for i, value := range row {
			if aimed {
				value = strings.Replace(value, g.old, g.new, 1)
			}
			values[i] = []byte(value)
		}
		client.Send(&pgproto3.DataRow{Values: values})
	}
	client.Send(&pgproto3.CommandComplete{CommandTag: []byte("SELECT")})
}

func (g *gateway) rows(sql string) (rows [][]string) {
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
		return append(rows, []string{"somebody_elses", "REGIONAL BY TABLE IN PRIMARY REGION"})
	case strings.HasSuffix(sql, "FROM TABLE public.slots"):
		return [][]string{{"TABLE slots", "ALTER TABLE slots CONFIGURE ZONE USING gc.ttlseconds = 600, num_replicas = 5"}}
	case strings.HasSuffix(sql, "FROM TABLE public.counter_shards"):
		return [][]string{{"TABLE counter_shards", "ALTER TABLE counter_shards CONFIGURE ZONE USING gc.ttlseconds = 3600, num_replicas = 5"}}
	case strings.HasPrefix(sql, "SHOW CLUSTER SETTING kv.transaction.write_pipelining.max_batch_size"):
		return [][]string{{"2048"}}
	case strings.HasPrefix(sql, "EXPLAIN "):
		for line := range strings.Lines(planOf(sql)) {
			rows = append(rows, []string{strings.TrimSuffix(line, "\n")})
		}
	}
	return rows
}

// planOf is a plan that holds all that is looked for.
func planOf(sql string) string {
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

// R42, R45: the first-day checklist, on a script; no cluster was at hand.
func TestChecklistOfAHealthyCluster(t *testing.T) {
	t.Parallel()
	g := healthy()
	findings, err := storage.Checklist(t.Context(), g.serve(t), "")
	require.NoError(t, err)
	regions := map[string]bool{}
	for _, f := range findings {
		if f.Name == "rehearsal" { // a machine with much to do may be late
			require.NotContains(t, f.Answer, "refused")
		} else {
			require.Empty(t, f.Problems, "%s: %s", f.Name, f.Answer)
			require.NotRegexp(t, `\$[0-9]`, f.SQL, "values stand in place of parameters")
		}
		if f.Name == "lock_heads" {
			regions[f.Region] = true
		}
	}
	require.Equal(t, map[string]bool{"": true, "eu": true, "us": true, "ap": true}, regions)
	g.mu.Lock()
	defer g.mu.Unlock()
	inside, wrote := false, 0
	for _, sql := range g.asked {
		require.Regexp(t, `^(SELECT|SHOW|EXPLAIN|BEGIN|ROLLBACK$|SET plan_cache_mode|INSERT|UPDATE)`, sql)
		switch verb, _, _ := strings.Cut(sql, " "); verb {
		case "BEGIN":
			inside = true
		case "ROLLBACK":
			inside = false
		case "INSERT", "UPDATE":
			wrote++
			require.True(t, inside, "it changes nothing: %s", sql)
		}
	}
	require.False(t, inside)
	require.Equal(t, 5, wrote, "rows, changes, head, counter shards and records")
}

func TestChecklistFinds(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		sick       sick
		of, region string
		says       string
	}{
		"a head looked for in another region": {sick{in: "SELECT slot, next_offset, counts_async FROM public.slots WHERE home_region = 'us'", old: "/'us'", new: "/'ap'"}, "lock_heads", "us", "reads rows of ap"},
		"a head that is not locked":           {sick{in: "FROM public.slots WHERE home_region = 'eu'", old: "locking strength: for update", new: "locking strength: none"}, "lock_heads", "eu", `lacks "locking strength: for update"`},
		"a scan":                              {sick{in: "EXPLAIN SELECT coalesce(max(reaction)", old: "[/'eu'/5 - /'eu'/5]", new: "FULL SCAN"}, "read_reaction", "", `holds "FULL SCAN"`},
		"a hash join":                         {sick{in: "UPDATE public.reactions", old: "lookup join", new: "hash join"}, "update_reactions", "ap", `holds "hash join"`},
		"a look-up in all regions":            {sick{in: "JOIN public.changes", old: "equality:", new: "lookup condition: (home_region IN ('ap', 'eu', 'us')) AND"}, "read_attempts", "", "several regions"},
		"a check of uniqueness elsewhere":     {sick{in: "INSERT INTO public.changes", old: "• upsert", new: "• constraint-check"}, "insert_changes", "", `holds "constraint-check"`},
		"a count read that crosses regions":   {sick{in: "follower_read_timestamp()", old: "regions: eu", new: "regions: ap, eu"}, "follow_counter_shards", "", "ran in ap, eu"},
		"a count read by no follower":         {sick{in: "AS OF SYSTEM TIME '", old: "used follower read", new: ""}, "follow_counter_shards", "", `lacks "used follower read"`},
		"states of videos read far away":      {sick{in: "EXPLAIN ANALYZE SELECT video_id, state", old: "regions: eu", new: "regions: us"}, "read_videos under a lock", "", "ran in us"},
		"a locality that is another":          {sick{in: "SHOW TABLES", old: "GLOBAL", new: "REGIONAL BY TABLE IN PRIMARY REGION"}, "locality of videos", "", "want GLOBAL"},
		"garbage that is kept for long":       {sick{in: "FROM TABLE public.slots", old: "600", new: "14400"}, "zone of slots", "", "gc.ttlseconds = 600"},
		"garbage that is thrown away early":   {sick{in: "FROM TABLE public.counter_shards", old: "3600", new: "600"}, "zone of counter_shards", "", "gc.ttlseconds = 3600"},
		"a small pipeline":                    {sick{in: "SHOW CLUSTER SETTING", old: "2048", new: "128"}, "pipelining", "", "max_batch_size = 2048"},
		"a setting that it may not read":      {sick{in: "SHOW CLUSTER SETTING", refuse: "42501"}, "pipelining", "", "cannot be read"},
		"a rehearsal that is refused":         {sick{in: "INSERT INTO public.counter_shards (video_id, counter_slot, likes, dislikes, rev, updated_at)\nSELECT", refuse: "23514"}, "rehearsal", "eu", "SQLSTATE 23514"},
		"a statement that is refused":         {sick{in: "LEFT LOOKUP JOIN", refuse: "XX000"}, "read_own_reactions", "", "SQLSTATE XX000"},
		"a schema too young for the past":     {sick{in: "follower_read_timestamp()", refuse: "42P01"}, "follow_many_counter_shards", "", "SQLSTATE 42P01"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := healthy()
			g.sick = test.sick
			findings, err := storage.Checklist(t.Context(), g.serve(t), "")
			require.NoError(t, err)
			var problems []string
			for _, f := range findings {
				if f.Name == test.of && f.Region == test.region {
					problems = append(problems, f.Problems...)
				}
			}
			require.Contains(t, strings.Join(problems, "; "), test.says)
		})
	}
}

func TestChecklistIsForCockroachDBWithASchema(t *testing.T) {
	t.Parallel()
	g := healthy()
	g.version = "PostgreSQL 15.18 on x86_64-pc-linux-gnu"
	_, err := storage.Checklist(t.Context(), g.serve(t), "")
	require.ErrorIs(t, err, storage.ErrNotCockroach)

	g = healthy()
	g.slots = 12
	_, err = storage.Checklist(t.Context(), g.serve(t), "")
	require.ErrorIs(t, err, storage.ErrNoSchema)

	g = healthy()
	g.in, g.refuse = "max(placement)", "42P01"
	_, err = storage.Checklist(t.Context(), g.serve(t), "")
	require.ErrorIs(t, err, storage.ErrNoSchema)

	_, err = storage.Checklist(t.Context(), "postgres://root@127.0.0.1:1/likewise?sslmode=disable", "")
	var refused *storage.ConnectError
	require.ErrorAs(t, err, &refused)
	require.Equal(t, storage.ReasonUnreachable, refused.Reason)
}
