package fakecockroach

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"math"
	"os"
	"regexp"
	"strings"
	"sync"
	"time"

	"likewise/e2e/harness/pgproxy"
)

// Fault is an error or a connection failure that a [Rule] injects into a statement.
type Fault struct {
	kind    faultKind
	refusal *refusal
}

type faultKind int

const (
	fail faultKind = iota
	disconnect
	resetConn
	stall
)

// Fail returns a fault that replies with the given SQLSTATE and aborts the open transaction. If the fault hits a
// COMMIT and [Rule.Applied] is true, the transaction commits, but the client still receives the error.
func Fail(code string) Fault {
	return Fault{kind: fail, refusal: refuse(code, "injected fault")}
}

// FailAndClose returns a fault that replies with the given SQLSTATE and closes the connection, as a CockroachDB node
// does when it shuts down.
func FailAndClose(code string) Fault {
	return Fault{kind: fail, refusal: fatal(code, "injected fault")}
}

// Close closes the connection normally (FIN), without a reply.
func Close() Fault { return Fault{kind: disconnect} }

// Reset resets the connection (RST), without a reply.
func Reset() Fault { return Fault{kind: resetConn} }

// Stall blocks the statement until ActiveRule.Heal lets it continue. The wait also ends when the
// client disconnects or the session's statement_timeout expires.
func Stall() Fault { return Fault{kind: stall} }

// Rule selects statements and the fault to inject into them.
type Rule struct {
	// On is a regular expression. It is matched against each statement, with comments removed and
	// whitespace collapsed. Each new connection counts as the statement "CONNECT", which only Fail and FailAndClose affect.
	On string
	// Skip is the number of initial matches that run without the fault.
	Skip int
	// Times is the number of matches that get the fault after the skipped matches. Default 1.
	Times int
	// Do is the fault to inject.
	Do Fault
	// Applied, if true, injects the fault after the statement has run on PostgreSQL, so that the fault affects only
	// the reply. If false, the fault is injected before the statement runs.
	Applied bool
}

// Always is the value of Rule.Times that means no limit.
const Always = math.MaxInt

// ActiveRule controls and observes a rule after [Server.Inject]. It is safe for concurrent use.
type ActiveRule struct {
	rule      Rule
	pattern   *regexp.Regexp
	triggered chan struct{} // closed when the rule first fires
	healed    chan struct{}

	mu        sync.Mutex
	skip      int  // guarded by mu
	remaining int  // guarded by mu
	hits      int  // guarded by mu
	ended     bool // guarded by mu
}

// Inject activates a rule. If several rules match a statement, the oldest rule fires.
func (s *Server) Inject(r Rule) *ActiveRule {
	r.Times = cmp.Or(r.Times, 1)
	active := &ActiveRule{
		rule:      r,
		pattern:   regexp.MustCompile(r.On),
		skip:      r.Skip,
		remaining: r.Times,
		triggered: make(chan struct{}),
		healed:    make(chan struct{}),
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.rules = append(s.rules, active)
	return active
}

// Hits returns how often the rule has fired.
func (active *ActiveRule) Hits() int {
	active.mu.Lock()
	defer active.mu.Unlock()
	return active.hits
}

// Triggered returns a channel that is closed when the rule first fires.
func (active *ActiveRule) Triggered() <-chan struct{} { return active.triggered }

// Heal deactivates the rule and releases its stalled statements. Heal is idempotent.
func (active *ActiveRule) Heal() {
	active.mu.Lock()
	defer active.mu.Unlock()

	if !active.ended {
		active.ended = true
		close(active.healed)
	}
}

// fires reports whether the rule injects its fault into the given statement. It also counts the matching statements,
// to enforce [Rule.Skip] and [Rule.Times].
func (active *ActiveRule) fires(sent string) bool {
	active.mu.Lock()
	defer active.mu.Unlock()

	switch {
	case active.ended || active.remaining == 0 || !active.pattern.MatchString(sent):
		return false
	case active.skip > 0:
		active.skip--
		return false
	}

	active.remaining--
	active.hits++
	if active.hits == 1 {
		close(active.triggered)
	}
	return true
}

// matchRule appends a statement to the list that [Server.Sent] returns. It returns the rule that injects a fault
// into the statement, or nil.
func (s *Server) matchRule(sent string) *ActiveRule {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.sent = append(s.sent, sent)
	for _, active := range s.rules {
		if active.fires(sent) {
			return active
		}
	}
	return nil
}

// Reply makes every matching statement return the given rows of text. Use it for statements
// that are not emulated, such as EXPLAIN. Call it before a client first sends the statement.
func (s *Server) Reply(pattern string, columns []string, rows ...[]string) {
	values := make([]string, len(rows))
	for i, row := range rows {
		cells := make([]string, len(row))
		for j, cell := range row {
			cells[j] = literal(cell) + "::TEXT"
		}
		values[i] = "(" + strings.Join(cells, ", ") + ")"
	}

	quoted := make([]string, len(columns))
	for i, column := range columns {
		quoted[i] = `"` + column + `"`
	}
	sql := "SELECT * FROM (VALUES " + strings.Join(values, ", ") + ") AS r (" + strings.Join(quoted, ", ") + ")"

	s.mu.Lock()
	defer s.mu.Unlock()
	s.replies = append(s.replies, reply{pattern: regexp.MustCompile(pattern), sql: sql})
}

// reply is a stubbed result, registered with [Server.Reply]. If a statement matches the pattern, PostgreSQL instead
// runs the query in the field sql, which returns the stubbed rows.
type reply struct {
	pattern *regexp.Regexp
	sql     string
}

// stubbedSQL looks for a stubbed result that a test registered for the statement with [Server.Reply]. It returns a
// query that produces the stubbed rows, or false if there is no such result.
func (s *Server) stubbedSQL(sent string) (string, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, r := range s.replies {
		if r.pattern.MatchString(sent) {
			return r.sql, true
		}
	}
	return "", false
}

// injectBefore injects a rule's fault before a statement runs. If the result ended is true, the fault has failed
// the statement or ended the connection, and the caller must not run the statement.
func (sess *session) injectBefore(ctx context.Context, active *ActiveRule, st *statement, proto protocol) (ended bool, err error) {
	switch fault := active.rule.Do; fault.kind {
	case fail:
		return true, proto.fail(fault.refusal, st)
	case stall:
		refused, err := sess.block(ctx, active.healed)
		if refused != nil {
			return true, proto.fail(refused, st)
		}
		return err != nil, err
	default:
		return true, sess.disconnect(fault)
	}
}

// injectAfter injects a rule's fault after a statement has run. The parameter mark is the offset in sess.out at
// which the statement's buffered reply starts. An injected error replaces that reply.
func (sess *session) injectAfter(ctx context.Context, active *ActiveRule, st *statement, proto protocol, mark int) error {
	switch fault := active.rule.Do; fault.kind {
	case fail:
		sess.out = sess.out[:mark]
		return proto.fail(fault.refusal, st)
	case stall:
		_, err := sess.block(ctx, active.healed)
		return err
	default:
		return sess.disconnect(fault)
	}
}

// disconnect ends the client's connection and discards unsent replies, as if the CockroachDB node had crashed.
func (sess *session) disconnect(fault Fault) error {
	sess.out = nil
	if fault.kind == resetConn {
		pgproxy.Reset(sess.conn)
	}
	return errDisconnected
}

// block stalls the current statement until the given channel is closed. If the session's statement_timeout expires
// first, block returns a timeout error for the client, as a [refusal]. If the client disconnects, it returns
// errDisconnected.
func (sess *session) block(ctx context.Context, release <-chan struct{}) (*refusal, error) {
	gone, stop := sess.watchDisconnect()
	defer stop()

	var timeout <-chan time.Time
	if sess.timeout > 0 {
		timer := time.NewTimer(sess.timeout)
		defer timer.Stop()
		timeout = timer.C
	}

	select {
	case <-release:
		return nil, nil
	case <-timeout:
		return refuse(queryCanceled, "query execution canceled due to statement timeout"), nil
	case <-gone:
		return nil, errDisconnected
	case <-ctx.Done():
		return nil, errDisconnected
	}
}

// watchDisconnect returns a channel that is closed when the client disconnects, and a function that stops watching.
// It only peeks at the connection, so the session can still read the client's messages.
func (sess *session) watchDisconnect() (gone <-chan struct{}, stop func()) {
	disconnected := make(chan struct{})
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for {
			_, err := sess.in.Peek(sess.in.Buffered() + 1)
			if err == nil {
				continue
			}
			if !errors.Is(err, os.ErrDeadlineExceeded) && !errors.Is(err, bufio.ErrBufferFull) {
				close(disconnected)
			}
			return
		}
	}()

	return disconnected, func() {
		_ = sess.conn.SetReadDeadline(time.Now())
		<-ended
		_ = sess.conn.SetReadDeadline(time.Time{})
	}
}
