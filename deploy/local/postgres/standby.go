package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"sync"

	"likewise/deploy/local/process"
)

// StandbyOptions configure a standby. The zero value is valid.
type StandbyOptions struct {
	// Name is the standby's application_name in pg_stat_replication. The default is "standby".
	Name string
	// Host, Port, Within and LogFile are as in [Options]. The standby does not inherit them from its primary.
	Host    string
	Port    int
	Within  func(func() error) error
	LogFile string
}

// Standby is a hot standby: a read-only server that streams its primary's WAL.
// Its methods are safe for concurrent use.
//
// While the primary is unreachable, the standby keeps answering reads and keeps reconnecting.
// It has no permanent replication slot, so it cannot catch up after it has missed over 512 MB of WAL.
type Standby struct {
	*Server

	name string
}

// Standby starts a hot standby of s in a temporary folder, and returns when the standby answers.
// The standby then has all data that was committed before the call. Closing s also closes the standby.
func (s *Server) Standby(ctx context.Context, o StandbyOptions) (*Standby, error) {
	standby := &Standby{name: cmp.Or(o.Name, "standby"), Server: &Server{options: s.standbyOptions(o), programs: s.programs}}
	err := standby.startFrom(ctx, s)
	if err == nil {
		err = s.addStandby(standby)
	}
	if err != nil {
		return nil, errors.Join(wrap(err, "starting standby %q", standby.name), standby.Close(context.WithoutCancel(ctx)))
	}
	return standby, nil
}

// standbyOptions derives a standby's options from the options of its primary s.
func (s *Server) standbyOptions(o StandbyOptions) Options {
	options := s.options
	options.DataDir = ""
	options.DiskSize = 0
	options.Host = o.Host
	options.Port = o.Port
	options.Within = o.Within
	options.LogFile = o.LogFile
	if options.Durability == Durable {
		options.Durability = Volatile // a standby's data is temporary
	}

	options.Settings = map[string]string{
		"hot_standby":                 "on",
		"shared_buffers":              "64MB",
		"wal_retrieve_retry_interval": "100ms",
		// If a query blocks WAL replay for this long, the standby cancels the query. Otherwise one slow query would
		// make the standby's data stale for all clients.
		"max_standby_streaming_delay": "500ms",
	}
	if s.programs.major >= 13 {
		options.Settings["wal_receiver_create_temp_slot"] = "on" // retains WAL only while the standby is connected
	}

	maps.Copy(options.Settings, s.options.Settings)
	return options.withDefaults()
}

// addStandby registers a standby, so that Close stops it.
func (s *Server) addStandby(standby *Standby) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.closed {
		return errClosed
	}
	s.standbys = append(s.standbys, standby)
	return nil
}

// closeStandbys marks the server as closed, and closes its standbys concurrently.
func (s *Server) closeStandbys(ctx context.Context) error {
	s.mu.Lock()
	standbys := s.standbys
	s.closed = true
	s.standbys = nil
	s.mu.Unlock()

	errs := make([]error, len(standbys))
	var wg sync.WaitGroup
	for i, standby := range standbys {
		wg.Go(func() { errs[i] = standby.Close(ctx) })
	}
	wg.Wait()

	return errors.Join(errs...)
}

func (sb *Standby) startFrom(ctx context.Context, primary *Server) (err error) {
	if primary.isExternal() {
		return errExternal
	}

	if sb.temp, err = newTempDir(ctx); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeoutCause(ctx, primary.options.StartTimeout, errStartTimeout)
	defer cancel()

	data := primary.data
	data.path = filepath.Join(sb.temp.path, "data")
	if err := primary.baseBackup(ctx, data); err != nil {
		return err
	}

	// primary_conninfo contains the password, so it goes into a file and not on the command line.
	// The WAL receiver ignores connect_timeout. Without tcp_user_timeout, TCP's backoff would delay the reconnect after a partition.
	conninfo := fmt.Sprintf("host=%s port=%d user=%s password=%s application_name=%s sslmode=disable tcp_user_timeout=3000",
		primary.options.Host, primary.options.Port, superuser, quoteValue(data.password), quoteValue(sb.name))
	err = errors.Join(
		data.appendFile("postgresql.auto.conf", "primary_conninfo = "+quoteValue(conninfo)+"\n"),
		data.appendFile("standby.signal", ""))
	if err != nil {
		return err
	}

	sb.data = data
	return sb.launch(ctx)
}

// quoteValue quotes a value for a connection string or a configuration file.
func quoteValue(text string) string {
	return "'" + strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(text) + "'"
}

// PauseReplay pauses WAL replay, and waits until replay has stopped.
// The standby keeps answering reads and receiving WAL.
func (sb *Standby) PauseReplay(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, statementTimeout)
	defer cancel()

	isPaused := "SELECT pg_get_wal_replay_pause_state() = 'paused'"
	if sb.programs.major < 14 { // older versions report only that a pause was requested
		isPaused = "SELECT pg_is_wal_replay_paused()"
	}

	err := sb.exec(ctx, "SELECT pg_wal_replay_pause()")
	if err == nil {
		err = process.Poll(ctx, func() (bool, error) { return queryValue[bool](ctx, sb.LocalURL("postgres"), isPaused) })
	}
	return wrap(err, "pausing replay on standby %q", sb.name)
}

// ResumeReplay resumes WAL replay. It does nothing if replay is not paused.
func (sb *Standby) ResumeReplay(ctx context.Context) error {
	return wrap(sb.exec(ctx, "SELECT pg_wal_replay_resume()"), "resuming replay on standby %q", sb.name)
}

// Received returns the WAL position, in bytes, up to which the standby has received its primary's WAL.
func (sb *Standby) Received(ctx context.Context) (int64, error) {
	// pg_last_wal_receive_lsn is NULL if the standby has streamed nothing since its start.
	position, err := queryValue[int64](ctx, sb.LocalURL("postgres"),
		"SELECT pg_wal_lsn_diff(GREATEST(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()), '0/0')::INT8")
	return position, wrap(err, "reading the WAL position of standby %q", sb.name)
}

// Promote replays all received WAL, turns the standby into a primary at the same address, and returns the new primary.
// Stop all writes to the old primary before calling Promote. Closing the standby or the old primary also stops the new
// primary.
func (sb *Standby) Promote(ctx context.Context) (*Server, error) {
	if err := sb.ResumeReplay(ctx); err != nil { // a promotion would wait forever for a paused replay
		return nil, err
	}

	promoted, err := queryValue[bool](ctx, sb.LocalURL("postgres"), "SELECT pg_promote()")
	if err == nil && !promoted {
		err = errors.New("the promotion timed out")
	}
	if err != nil {
		return nil, wrap(err, "promoting standby %q", sb.name)
	}
	return sb.Server, nil
}
