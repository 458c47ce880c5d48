package fakecockroach

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"strings"
	"sync"
	"time"
)

// Fault is a fault that a script injects into a statement.
type Fault struct {
	kind    actKind
	refusal *refusal
}

type actKind int

const (
	fail actKind = iota
	disconnect
	resetConn
	stall
)

// Fail replies with an error. As on CockroachDB, the error aborts the open transaction. A
// COMMIT rolls back unless Rule.Applied is true.
func Fail(code string) Fault {
	return Fault{kind: fail, refusal: refuse(code, "scripted")}
}

// FailAndClose replies with an error and closes the connection, like a node that drains or
// shuts down.
func FailAndClose(code string) Fault {
	return Fault{kind: fail, refusal: fatal(code, "scripted")}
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
	// On is a regular expression. Statements are matched as they were sent, without
	// comments and with single spaces.
	On string
	// Skip is the number of initial matches that run without the fault.
	Skip int
	// Times is the number of matches that get the fault after the skipped matches. Default 1.
	Times int
	// Do is the fault.
	Do Fault
	// Applied lets the statement take effect first. The fault then affects only the reply.
	Applied bool
}

// Always is the value of Rule.Times that means no limit.
const Always = int(^uint(0) >> 1)

// ActiveRule is an active rule. It is safe for concurrent use.
type ActiveRule struct {
	rule    Rule
	pattern *regexp.Regexp
	fired   chan struct{} // closed when the rule first fires
	healed  chan struct{}

	mu    sync.Mutex
	skip  int  // guarded by mu
	left  int  // guarded by mu
	hits  int  // guarded by mu
	ended bool // guarded by mu
}

// ActiveRule activates a rule. If several rules match a statement, the oldest rule fires.
func (s *Server) Inject(r Rule) *ActiveRule {
	r.Times = cmp.Or(r.Times, 1)
	sc := &ActiveRule{
		rule: r, pattern: regexp.MustCompile(r.On), skip: r.Skip, left: r.Times,
		fired: make(chan struct{}), healed: make(chan struct{}),
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.scripts = append(s.scripts, sc)
	return sc
}

// Hits returns how often the rule has fired.
func (sc *ActiveRule) Hits() int {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	return sc.hits
}

// Triggered returns a channel that is closed when the rule first fires.
func (sc *ActiveRule) Triggered() <-chan struct{} { return sc.fired }

// Heal deactivates the rule and releases its stalled statements. Heal is idempotent.
func (sc *ActiveRule) Heal() {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	if !sc.ended {
		sc.ended = true
		close(sc.healed)
	}
}

// fires counts a matching statement and reports whether it gets the fault.
func (sc *ActiveRule) fires(sent string) bool {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	switch {
	case sc.ended || sc.left == 0 || !sc.pattern.MatchString(sent):
		return false
	case sc.skip > 0:
		sc.skip--
		return false
	}
	sc.left--
	if sc.hits++; sc.hits == 1 {
		close(sc.fired)
	}
	return true
}

// matchScript records a statement for Sent and returns the script that fires on it, or nil.
func (s *Server) matchScript(sent string) *ActiveRule {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sent = append(s.sent, sent)
	for _, sc := range s.scripts {
		if sc.fires(sent) {
			return sc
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

// reply holds the query that produces the rows given to Reply.
type reply struct {
	pattern *regexp.Regexp
	sql     string
}

func (s *Server) canned(sent string) (string, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.replies {
		if r.pattern.MatchString(sent) {
			return r.sql, true
		}
	}
	return "", false
}

// injectBefore injects a script's fault before a statement runs. It reports whether the fault
// ended the statement.
func (sess *session) injectBefore(ctx context.Context, sc *ActiveRule, st *statement, via protocol) (over bool, err error) {
	switch act := sc.rule.Do; act.kind {
	case fail:
		return true, via.fail(act.refusal, st)
	case stall:
		refused, err := sess.block(ctx, sc.healed)
		if refused != nil {
			return true, via.fail(refused, st)
		}
		return err != nil, err
	default:
		return true, sess.disconnect(act)
	}
}

// injectAfter injects a script's fault after a statement has run. The statement's reply starts
// at offset mark of the output buffer.
func (sess *session) injectAfter(ctx context.Context, sc *ActiveRule, st *statement, via protocol, mark int) error {
	switch act := sc.rule.Do; act.kind {
	case fail:
		sess.out = sess.out[:mark]
		return via.fail(act.refusal, st)
	case stall:
		_, err := sess.block(ctx, sc.healed)
		return err
	default:
		return sess.disconnect(act)
	}
}

// disconnect ends the connection. Buffered replies are lost, as in a node crash.
func (sess *session) disconnect(act Fault) error {
	sess.out = nil
	if act.kind == resetConn {
		reset(sess.conn)
	}
	return errDisconnected
}

// block waits until release is closed. It returns a refusal after the session's
// statement_timeout, and an error if the client disconnects.
func (sess *session) block(ctx context.Context, release <-chan struct{}) (*refusal, error) {
	gone, stop := sess.watchDisconnect()
	defer stop()
	var late <-chan time.Time
	if sess.timeout > 0 {
		timer := time.NewTimer(sess.timeout)
		defer timer.Stop()
		late = timer.C
	}
	select {
	case <-release:
		return nil, nil
	case <-late:
		return refuse(timedOut, "query execution canceled due to statement timeout"), nil
	case <-gone:
		return nil, errDisconnected
	case <-ctx.Done():
		return nil, errDisconnected
	}
}

// watchDisconnect closes gone when the client disconnects. It consumes no input.
func (sess *session) watchDisconnect() (gone <-chan struct{}, stop func()) {
	left, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		for {
			_, err := sess.in.Peek(sess.in.Buffered() + 1)
			if err == nil {
				continue
			}
			if timeout, ok := errors.AsType[interface {
				error
				Timeout() bool
			}](err); !ok || !timeout.Timeout() {
				close(left)
			}
			return
		}
	}()
	return left, func() {
		_ = sess.conn.SetReadDeadline(time.Now())
		<-ended
		_ = sess.conn.SetReadDeadline(time.Time{})
	}
}
