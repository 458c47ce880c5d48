package fakecockroach

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"
)

// protocol runs a statement in the wire protocol that the client used: extended or simple.
type protocol interface {
	// forward runs the statement on PostgreSQL and buffers the replies.
	forward(*statement) (result, error)
	// fail replies with an error instead of the statement's result.
	fail(*refusal, *statement) error
}

type extended struct {
	sess *session
	m    *pgproto3.Execute
}

func (e extended) forward(st *statement) (result, error) { return e.sess.forwardMessage(e.m, st) }

func (e extended) fail(r *refusal, st *statement) error { return e.sess.fail(r, st.kind) }

// simple implements [protocol] for PostgreSQL's simple query protocol. Its methods drop PostgreSQL's ReadyForQuery
// message, because [session.query] sends the client that message itself.
type simple struct{ sess *session }

func (s simple) forward(st *statement) (result, error) {
	s.sess.backend.Send(&pgproto3.Query{String: st.sql})
	if err := s.sess.backend.Flush(); err != nil {
		return result{}, err
	}

	ready := 0
	r, err := s.sess.relayReplies(st, func(reply pgproto3.BackendMessage) bool {
		m, ok := reply.(*pgproto3.ReadyForQuery)
		if ok {
			ready = len(s.sess.out) - 6 // the size of ReadyForQuery
			s.sess.tx.failed = m.TxStatus == 'E'
		}
		return ok
	})

	if err == nil {
		s.sess.out = s.sess.out[:ready]
	}
	return r, err
}

func (s simple) fail(r *refusal, st *statement) error {
	mark := len(s.sess.out)
	abort := &statement{sql: invalidSQL}
	if st != nil && st.kind == commit {
		abort.sql = "ROLLBACK"
		s.sess.tx.open = false
	}
	if _, err := s.forward(abort); err != nil {
		return err
	}

	s.sess.out = r.encode(s.sess.out[:mark])
	if r.severity == "FATAL" {
		return errors.Join(s.sess.flush(), errDisconnected)
	}
	return nil
}

// query serves one message of the simple protocol.
func (sess *session) query(ctx context.Context, m *pgproto3.Query) error {
	st, refused := sess.gateway.translate(m.String)
	var err error
	if refused != nil {
		sess.gateway.recordRefusal(refused, normalise(m.String))
		err = simple{sess}.fail(refused, nil)
	} else {
		err = sess.execute(ctx, st, simple{sess})
	}
	if err != nil {
		return err
	}

	status := byte('I')
	switch {
	case sess.tx.open && sess.tx.failed:
		status = 'E'
	case sess.tx.open:
		status = 'T'
	}

	sess.endRoundTrip(status)
	sess.send(&pgproto3.ReadyForQuery{TxStatus: status})
	return sess.flush()
}

// execute checks and runs one statement, and buffers the reply for the client. If a [Rule] matches the statement,
// execute also injects the rule's fault.
func (sess *session) execute(ctx context.Context, st *statement, proto protocol) error {
	if sess.gateway.isDraining() && !sess.tx.open {
		return proto.fail(fatal(draining, "server is shutting down"), st)
	}

	sess.executed = append(sess.executed, st.sent)
	active := sess.gateway.matchRule(st.sent)
	if active != nil && !active.rule.Applied {
		if ended, err := sess.injectBefore(ctx, active, st, proto); ended || err != nil {
			return err
		}
	}

	if refused := sess.checkState(st); refused != nil {
		sess.gateway.recordRefusal(refused, st.sent)
		return proto.fail(refused, st)
	}
	refused, err := sess.awaitAsOf(ctx, st)
	if err != nil {
		return err
	}
	if refused != nil {
		return proto.fail(refused, st)
	}

	if st.do != nil && !sess.tx.failed {
		if refused := st.do(ctx, sess); refused != nil {
			return proto.fail(refused, st)
		}
	}

	mark := len(sess.out)
	r, err := proto.forward(st)
	if err != nil {
		return err
	}
	sess.trackTransaction(st, r)

	refused = sess.checkWriteRules(ctx, st, r)
	if refused != nil {
		sess.gateway.recordRefusal(refused, st.sent)
	}
	if refused == nil && !r.failed && st.after != nil {
		refused = st.after(ctx, sess)
	}
	if refused != nil {
		sess.out = sess.out[:mark]
		return proto.fail(refused, st)
	}

	if active != nil && active.rule.Applied {
		return sess.injectAfter(ctx, active, st, proto, mark)
	}
	return nil
}

// checkState refuses a statement that is not allowed in the session's current state.
func (sess *session) checkState(st *statement) *refusal {
	if sess.tx.failed {
		return nil // PostgreSQL refuses the statement with CockroachDB's SQLSTATE
	}

	switch {
	case st.kind == begin && sess.tx.open:
		return refuse(activeTransaction, "there is already a transaction in progress")
	case st.kind == begin && sess.tx.ran:
		return refuse(activeTransaction, "BEGIN after another statement of the same Sync: there is already a transaction in progress")
	case st.kind == ddl && sess.tx.open:
		return refuse(likewiseRule, "a schema change in a transaction: CockroachDB commits the earlier statements")
	case strings.HasPrefix(st.sent, "SHOW COMMIT TIMESTAMP") && !sess.tx.committed:
		return refuse(noTransaction, "no previous transaction")
	}
	return nil
}

// trackTransaction updates the transaction state after a statement.
func (sess *session) trackTransaction(st *statement, r result) {
	switch {
	case r.failed:
		sess.tx.failed = true
	case st.kind == begin:
		sess.tx = transaction{open: true, committed: sess.tx.committed, lockedSlots: map[string]bool{}}
	case st.kind == commit || st.kind == rollback:
		sess.tx = transaction{committed: sess.tx.committed || r.tag == "COMMIT"}
	case !sess.tx.open:
		sess.tx.ran = true
	}
}

// checkWriteRules returns an error if the open transaction has broken one of two rules that Likewise follows on
// CockroachDB. First, a transaction must not lock more than one row of the table "slots". Second, a transaction must
// not write both a GLOBAL and a regional table, because a write to a GLOBAL table makes the whole commit slow.
func (sess *session) checkWriteRules(ctx context.Context, st *statement, r result) *refusal {
	if r.failed || !sess.tx.open {
		return nil
	}

	if st.locks && slices.Contains(st.reads, "slots") {
		for _, slot := range r.lockedKeys {
			sess.tx.lockedSlots[string(slot)] = true
		}
		if len(sess.tx.lockedSlots) > 1 {
			return refuse(likewiseRule, "a transaction locks %d slots: the limit on CockroachDB is one", len(sess.tx.lockedSlots))
		}
	}

	for _, table := range st.writes {
		locality, err := sess.gateway.localityOf(ctx, sess.database, table)
		switch {
		case err != nil:
			return failure("read locality", err)
		case locality == "GLOBAL":
			sess.tx.global = table
		case locality != "":
			sess.tx.regional = table
		}
	}
	if sess.tx.global != "" && sess.tx.regional != "" {
		return refuse(likewiseRule, "a transaction writes %q, which is GLOBAL, and %q, which is regional: CockroachDB would delay the commit",
			sess.tx.global, sess.tx.regional)
	}
	return nil
}

// localityOf returns a table's locality, or "" if the locality is unknown.
func (s *Server) localityOf(ctx context.Context, database, table string) (string, error) {
	if known, ok := s.localities.Load(database); ok {
		if tables, ok := known.(map[string]string); ok && tables[table] != "" {
			return tables[table], nil
		}
	}

	tables := map[string]string{}
	err := s.withAdminConn(ctx, database, func(conn *pgx.Conn) error {
		rows, _ := conn.Query(ctx, "SELECT table_name, locality FROM emulated.localities") // ForEachRow returns the error
		var t, locality string
		_, err := pgx.ForEachRow(rows, []any{&t, &locality}, func() error {
			tables[t] = locality
			return nil
		})
		return err
	})

	s.localities.Store(database, tables)
	return tables[table], err
}
