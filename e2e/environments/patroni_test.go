//go:build environments

package environments

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/process"
	"likewise/deploy/local/workload"
	"likewise/e2e/check"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
	"likewise/storage/storagetest"
)

// R46: with the configuration in deploy/docs/failover.md, a switchover and a crash of the primary lose no
// acknowledged write. After each, the nodes read counts from a standby again.
func TestPatroniFailoverKeepsAcknowledgedWrites(t *testing.T) {
	if testing.Short() {
		t.Skip("a failover waits 20 s for the primary's lease to expire")
	}
	p := startPatroni(t)
	db1, db2 := p.members[0], p.members[1]
	databaseURL, followerURL := p.createDatabase()
	c := testcluster.Start(t, cluster.Config{
		Regions: []string{"eu"}, DatabaseURL: databaseURL, FollowerURLOf: func(string) string { return followerURL },
	})
	load, stopLoad := c.RunWorkload(t, workload.Config{ClientsPerRegion: 16, Rate: 200, Videos: 10, Mix: workload.Mix{
		ContendedKeys: 6, ContendedShare: 0.1, ConditionalShare: 0.15, LikeOnlyShare: 0.2, RecordCountReads: true, CountReadShare: 0.1,
	}})
	awaitHealthy := func() {
		want := load.Stats().Acknowledged + 200
		wait.Until(t, "the nodes acknowledge writes", func() bool { return load.Stats().Acknowledged >= want })
		wait.Until(t, "each node's follower is a standby", func() bool {
			return c.Metric(t, c.Nodes()[0], "likewise_storage_follower_state", "state=up") == 1 &&
				c.Metric(t, c.Nodes()[1], "likewise_storage_follower_state", "state=up") == 1 &&
				!p.holds(p.servers, "EXISTS (SELECT FROM pg_stat_activity WHERE application_name = 'likewise-follower')")
		})
	}
	survive := func(name string, fault func()) {
		began, logged := load.History().Now(), len(c.Log(t, c.Nodes()[0]))
		fault()
		awaitHealthy()
		ended, log := load.History().Now(), c.Log(t, c.Nodes()[0])[logged:]
		outage := check.MaxUnavailability(check.Samples(load.History().Ops(), nil), began, ended).Duration()
		t.Logf("%s: no writes for %s, healthy after %s; a node logged %d lines:\n%s", name, outage, ended-began, strings.Count(log, "\n"), log)
	}
	awaitStatus := func(want string) {
		var report []byte
		wait.Until(t, "likewise status says "+want, func() bool {
			report, _ = exec.CommandContext(t.Context(), c.Config.Binary, "status", "--addr", c.Nodes()[0].OpsAddr()).Output() // a problem is exit status 1
			return strings.Contains(string(report), want)
		})
		t.Logf("likewise status:\n%s", report)
	}
	awaitHealthy()

	survive("switchover", func() { // db2 is the first standby in the URL, so the nodes read counts from db2
		run(t, "patronictl", "-c", db1.config, "switchover", "--leader", "db1", "--candidate", "db2", "--force")
		p.await(db2.address, "NOT pg_is_in_recovery()")
	})
	p.awaitStandbys(2)

	survive("crash", func() {
		// Replication stalls first. Otherwise an asynchronous standby would have every write too.
		conn := storagetest.Conn(t, adminURL(db2.address))
		signalAll(column[int](t, conn, "SELECT pid FROM pg_stat_replication"), syscall.SIGSTOP)
		want := load.Stats().Acknowledged + 50
		wait.Until(t, "a commit waits for a standby, or the nodes acknowledge more writes", func() bool {
			return load.Stats().Acknowledged >= want || p.holds(db2.address, "EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep')")
		})
		db2.crash(t)
		awaitStatus("accepts no writes")
	})
	p.start(db2)
	p.awaitStandbys(2)
	awaitStatus("no problems")

	stopLoad()
	c.Verify(t, load.History())
	verifyAll(t, c)
}

// patroni is a cluster of three PostgreSQL servers under Patroni, configured as the guide says.
type patroni struct {
	t       *testing.T
	members []*patroniMember
	servers string // the members' addresses, separated by commas
}

// patroniMember is one Patroni process with its PostgreSQL server.
type patroniMember struct {
	daemon
	address, dir, config string
}

// failoverGuide returns the guide's code block in a language, after replacing pairs of old and new text.
func failoverGuide(t *testing.T, language string, replacements ...string) string {
	t.Helper()
	block := regexp.MustCompile("(?s)```" + language + "\n(.*?)```").FindStringSubmatch(readFile(t, "../../deploy/docs/failover.md"))
	require.NotNil(t, block)
	return strings.NewReplacer(replacements...).Replace(block[1])
}

// startPatroni starts etcd and the members. db1 becomes the primary, and db2 the synchronous standby.
func startPatroni(t *testing.T) *patroni {
	t.Helper()
	etcd := testcluster.FreeAddr(t)
	startDaemon(t, process.Spec{Path: lookPath(t, "etcd"), Args: []string{
		"--data-dir", t.TempDir(), "--listen-client-urls", "http://" + etcd, "--advertise-client-urls", "http://" + etcd,
		"--listen-peer-urls", "http://" + testcluster.FreeAddr(t),
	}})
	p := &patroni{t: t}
	for i := range 3 {
		m := &patroniMember{address: testcluster.FreeAddr(t), dir: publicTempDir(t)}
		m.config = filepath.Join(m.dir, "config.yml")
		require.NoError(t, os.Chmod(m.dir, 0o777)) // Patroni may run under another account
		writeFile(t, m.dir, "config.yml", failoverGuide(t, "yaml",
			"name: db1", fmt.Sprint("name: db", i+1), "db1:5432", m.address, "db1:8008", testcluster.FreeAddr(t), "etcd1:2379,etcd2:2379,etcd3:2379", etcd,
			"/usr/lib/postgresql/15/bin", postgresBin(t, "15"), "/var/lib/postgresql", m.dir))
		p.members, p.servers = append(p.members, m), strings.TrimPrefix(p.servers+","+m.address, ",")
		p.start(m)
		p.awaitStandbys(i)
	}
	return p
}

func (p *patroni) start(m *patroniMember) {
	spec := process.Spec{Path: lookPath(p.t, "patroni"), Args: []string{m.config}, Dir: m.dir, Env: []string{"PATH=/usr/bin:/bin"}}
	if os.Geteuid() == 0 { // PostgreSQL refuses to run as root
		spec.User = &syscall.Credential{Uid: 65534, Gid: 65534}
	}
	m.daemon = startDaemon(p.t, spec)
}

// createDatabase runs the guide's commands, and returns the URLs that they export.
func (p *patroni) createDatabase() (databaseURL, followerURL string) {
	script := failoverGuide(p.t, "sh", "db1:5432,db2:5432,db3:5432", p.servers, "psql", postgresBin(p.t, "15")+"/psql -q")
	databaseURL, followerURL, _ = strings.Cut(run(p.t, "sh", "-ec", script+"printenv LIKEWISE_DATABASE_URL LIKEWISE_FOLLOWER_URL"), "\n")
	return databaseURL, followerURL
}

func adminURL(servers string) string {
	return "postgres://postgres:ADMIN_PASSWORD@" + servers + "/postgres?target_session_attrs=primary"
}

// holds reports whether one of the servers is a primary on which an SQL condition is true.
func (p *patroni) holds(servers, condition string) (holds bool) {
	conn, err := pgx.Connect(p.t.Context(), adminURL(servers))
	if err != nil {
		return false
	}
	defer conn.Close(p.t.Context()) //nolint:errcheck // the server may be shutting down
	return conn.QueryRow(p.t.Context(), "SELECT "+condition).Scan(&holds) == nil && holds
}

// await waits until [patroni.holds] is true. A crashed member needs over a minute to rejoin on a busy machine.
func (p *patroni) await(servers, condition string) {
	wait.Within(p.t, 5*time.Minute, condition, func() bool { return p.holds(servers, condition) })
}

// awaitStandbys waits until n standbys stream from the primary. If there is a standby, it also waits until etcd
// names a synchronous standby, because Patroni promotes no other member.
func (p *patroni) awaitStandbys(n int) {
	p.await(p.servers, fmt.Sprint("count(*) = ", n, " FROM pg_stat_replication WHERE state = 'streaming'"))
	wait.Until(p.t, "Patroni has chosen a synchronous standby", func() bool {
		return n == 0 || strings.Contains(run(p.t, "patronictl", "-c", p.members[0].config, "list"), "Sync Standby")
	})
}

// crash kills Patroni and all processes of PostgreSQL, as a power failure does.
func (m *patroniMember) crash(t *testing.T) {
	t.Helper()
	var postmaster int
	_, err := fmt.Sscan(readFile(t, filepath.Join(m.dir, "patroni", "postmaster.pid")), &postmaster)
	require.NoError(t, err)
	m.Kill()
	signalAll([]int{postmaster}, syscall.SIGSTOP) // so that the postmaster starts no new process
	require.NoError(t, process.AwaitStop(t.Context(), postmaster))
	children, err := process.ChildrenOf(postmaster)
	signalAll(append(children, postmaster), syscall.SIGKILL)
	require.NoError(t, err)
}

func signalAll(pids []int, signal syscall.Signal) {
	for _, pid := range pids {
		_ = syscall.Kill(pid, signal) // the process may have exited
	}
}
