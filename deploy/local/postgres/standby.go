package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
)

// StandbyOptions say how a standby runs. The zero value will do.
type StandbyOptions struct {
	// Name is what pg_stat_replication calls the standby, such as its region's
	// name. Empty: "standby".
	Name string
	// Settings are further server settings of the standby. Those of its server
	// hold too, as a standby may not have less room than its primary.
	Settings map[string]string
	// Host, Port, Within and LogFile are as in Options, for the standby. What those
	// of its server say is nothing to it.
	Host    string
	Port    int
	Within  func(func() error) error
	LogFile string
}

// Standby is a hot standby: a read-only copy that follows its server. Its
// methods are safe for concurrent use.
//
// While it cannot reach its server it goes on answering, with what it has
// replayed, and asks again and again. It holds no replication slot that stays:
// one that is away for more log than the server keeps (keptLog) does not catch up
// any more.
type Standby struct {
	name   string
	major  int
	server *Server // the copy, as a server of its own
}

// keptLog is how much log a server keeps for a standby that is away. It bounds
// what a folder that outlives its standbys holds, which a replication slot would
// not.
const keptLog = 512 // MB

// Standby starts a hot standby of a server that was started here, and returns
// once it answers: with all that had been committed before the call. It lies in
// a temporary folder, listens on a port of its own, and is closed by Close, or
// by the server's at the latest. Several may be started at once.
func (s *Server) Standby(ctx context.Context, o StandbyOptions) (*Standby, error) {
	if s.child.Load() == nil {
		return nil, fmt.Errorf("starting a standby: %w", ErrNotOurs)
	}
	if err := (place{o.Host, o.Port}).validate(); err != nil {
		return nil, fmt.Errorf("starting a standby: %w", err)
	}
	if s.isClosed() {
		return nil, fmt.Errorf("starting a standby: %w", errClosed)
	}
	o.Name = cmp.Or(o.Name, "standby")
	scratch, err := newScratch(ctx)
	if err != nil {
		return nil, err
	}
	standby := &Standby{
		name:   o.Name,
		major:  s.programs.major,
		server: &Server{options: s.standbyOptions(o), programs: s.programs, scratch: scratch},
	}
	err = standby.start(ctx, s)
	if err == nil {
		err = s.adopt(standby)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("starting standby %q: %w", o.Name, err), standby.Close(context.WithoutCancel(ctx)))
	}
	return standby, nil
}

// standbyOptions are those of the server, but for where it is, and for what a
// copy that anybody can make anew does without: the disk's word, and memory. What
// survives a crash of the server survives one of the standby.
func (s *Server) standbyOptions(o StandbyOptions) Options {
	options := s.options
	options.DataDir, options.DiskSize = "", 0
	options.Host, options.Port = cmp.Or(o.Host, loopback), o.Port
	options.Within, options.LogFile = o.Within, o.LogFile
	if options.Durability == Durable {
		options.Durability = Volatile
	}
	settings := map[string]string{
		"hot_standby":                 "on",
		"shared_buffers":              "64MB",
		"wal_retrieve_retry_interval": "100ms",
		// Counts that stay fresh for everybody are worth one slow statement.
		"max_standby_streaming_delay": "500ms",
	}
	if s.programs.major >= 13 {
		settings["wal_receiver_create_temp_slot"] = "on" // keeps the log only while the standby is connected
	}
	maps.Copy(settings, s.options.Settings)
	maps.Copy(settings, o.Settings)
	options.Settings = settings
	return options
}

func (t *Standby) start(ctx context.Context, primary *Server) error {
	ctx, cancel := context.WithTimeoutCause(ctx, primary.options.StartTimeout, errStartTimeout)
	defer cancel()
	c := *primary.cluster
	c.dir = filepath.Join(t.server.scratch.dir, "data")
	if err := c.makeFolder(); err != nil {
		return err
	}
	if err := primary.backUp(ctx, &c); err != nil {
		return err
	}
	if err := c.follow(primary, t.name); err != nil {
		return err
	}
	t.server.cluster = &c
	return t.server.launch(ctx)
}

// follow makes a standby of the copy. The way to the primary is in a file, as a
// command line shows its password to everybody.
func (c *cluster) follow(primary *Server, name string) error {
	conninfo := fmt.Sprintf("host=%s port=%s user=%s password=%s application_name=%s sslmode=disable connect_timeout=5",
		primary.url.Hostname(), primary.url.Port(), superuser, quoted(c.password), quoted(name))
	f, err := c.open("postgresql.auto.conf", os.O_APPEND)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, "primary_conninfo = %s\n", quotedSetting(conninfo))
	if err := errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("writing the way to the primary: %w", err)
	}
	return c.write("standby.signal", nil)
}

// quoted puts text between single quotes, as a connection string has it.
func quoted(text string) string {
	return "'" + strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(text) + "'"
}

// quotedSetting does so as a file of settings has it.
func quotedSetting(text string) string {
	return "'" + strings.NewReplacer(`\`, `\\`, `'`, `''`, "\n", `\n`).Replace(text) + "'"
}

// Name returns the standby's name.
func (t *Standby) Name() string { return t.name }

// URL returns the address of one of the standby's databases.
func (t *Standby) URL(database string) string { return t.server.URL(database) }

// LocalURL is URL for whoever runs on this machine; see Server.LocalURL.
func (t *Standby) LocalURL(database string) string { return t.server.LocalURL(database) }

// Pid returns the process id of the standby's main process.
func (t *Standby) Pid() int { return t.server.Pid() }

// Signal sends a signal to the standby's main process. It is for fault tests.
// SIGSTOP lets it accept no further connection; PauseReplay makes it lag.
func (t *Standby) Signal(sig os.Signal) error { return t.server.Signal(sig) }

// PauseReplay returns once the standby shows nothing new any more. It goes on
// answering, and receiving.
func (t *Standby) PauseReplay(ctx context.Context) error {
	err := t.do(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		if _, err := conn.Exec(ctx, "SELECT pg_wal_replay_pause()"); err != nil {
			return err
		}
		return t.awaitPause(ctx, conn)
	})
	if err != nil {
		return fmt.Errorf("pausing replay on standby %q: %w", t.name, err)
	}
	return nil
}

// awaitPause waits until the pause that was asked for holds.
func (t *Standby) awaitPause(ctx context.Context, conn *pgx.Conn) error {
	held := "SELECT pg_get_wal_replay_pause_state() = 'paused'"
	if t.major < 14 { // it cannot tell a pause from the wish for one
		held = "SELECT pg_is_wal_replay_paused()"
	}
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for {
		var paused bool
		if err := conn.QueryRow(ctx, held).Scan(&paused); err != nil || paused {
			return err
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-tick.C:
		}
	}
}

// ResumeReplay ends a pause. Without one it does nothing.
func (t *Standby) ResumeReplay(ctx context.Context) error {
	err := t.do(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		_, err := conn.Exec(ctx, "SELECT pg_wal_replay_resume()")
		return err
	})
	if err != nil {
		return fmt.Errorf("resuming replay on standby %q: %w", t.name, err)
	}
	return nil
}

func (t *Standby) do(ctx context.Context, do func(context.Context, *pgx.Conn) error) error {
	ctx, cancel := context.WithTimeout(ctx, ddlTimeout)
	defer cancel()
	return withConn(ctx, t.LocalURL("postgres"), func(conn *pgx.Conn) error { return do(ctx, conn) })
}

// Crash kills the standby; see Server.Crash. Its server goes on.
func (t *Standby) Crash(ctx context.Context) error { return t.named(t.server.Crash(ctx)) }

// Restart starts the standby again where it was; see Server.Restart. It follows
// its server from where it was, if that still has the log.
func (t *Standby) Restart(ctx context.Context) error { return t.named(t.server.Restart(ctx)) }

// Runs reports whether the standby's main process is there.
func (t *Standby) Runs() bool { return t.server.Runs() }

func (t *Standby) named(err error) error {
	if err != nil {
		return fmt.Errorf("standby %q: %w", t.name, err)
	}
	return nil
}

// Close stops the standby and removes its folder. The server goes on. Closing
// again does nothing.
func (t *Standby) Close(ctx context.Context) error { return t.named(t.server.Close(ctx)) }
