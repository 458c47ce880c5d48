package fakecockroach

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// session pairs a client connection with a PostgreSQL connection. It reads the client's next
// message only after PostgreSQL has replied.
type session struct {
	gateway     *Server
	conn        net.Conn
	in          *bufio.Reader // lets watchDisconnect peek at conn
	client      *pgproto3.Backend
	backendConn net.Conn
	backend     *pgproto3.Frontend
	database    string
	timeout     time.Duration

	prepared      map[string]*statement
	portals       map[string]*statement
	out           []byte // replies not yet sent to the client
	skipUntilSync bool   // after an error, messages are ignored until Sync
	tx            transaction
	executed      []string // the statements of the current round trip
}

// transaction is a session's transaction state.
type transaction struct {
	open        bool // an explicit transaction is open
	failed      bool
	ran         bool            // a statement ran in an implicit transaction since the last Sync
	committed   bool            // the session has committed at least once
	lockedSlots map[string]bool // slots that the transaction has locked
	global      string          // a GLOBAL table that the transaction has written
	regional    string          // a REGIONAL table that the transaction has written
}

var (
	errDisconnected = errors.New("the gateway closed the connection")
	errBadReply     = errors.New("unexpected reply from PostgreSQL")
)

// finishStartup sends the messages that complete the login, up to ReadyForQuery.
func (sess *session) finishStartup(backend *pgconn.HijackedConn) error {
	sess.send(&pgproto3.AuthenticationOk{})
	for status, value := range backend.ParameterStatuses {
		if status != "server_version" {
			sess.send(&pgproto3.ParameterStatus{Name: status, Value: value})
		}
	}

	sess.send(&pgproto3.ParameterStatus{Name: "server_version", Value: "13.0.0"})
	sess.send(&pgproto3.ParameterStatus{Name: "crdb_version", Value: Version})
	sess.send(&pgproto3.BackendKeyData{ProcessID: backend.PID, SecretKey: backend.SecretKey})
	sess.send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
	return sess.flush()
}

// send buffers a reply until the next flush.
func (sess *session) send(m pgproto3.BackendMessage) {
	if out, err := m.Encode(sess.out); err == nil { // Encode fails only for messages over 1 GiB
		sess.out = out
	}
}

func (sess *session) flush() error {
	_, err := sess.conn.Write(sess.out)
	sess.out = sess.out[:0]
	return err
}

// run serves the client until either side closes the connection.
func (sess *session) run(ctx context.Context) {
	for {
		msg, err := sess.client.Receive()
		if err != nil {
			return
		}
		if _, sync := msg.(*pgproto3.Sync); sess.skipUntilSync && !sync {
			continue
		}

		if err := sess.handle(ctx, msg); err != nil {
			if !errors.Is(err, errDisconnected) {
				_ = sess.flush()
			}
			return
		}
	}
}

func (sess *session) handle(ctx context.Context, msg pgproto3.FrontendMessage) error {
	switch m := msg.(type) {
	case *pgproto3.Query:
		return sess.query(ctx, m)
	case *pgproto3.Parse:
		return sess.parse(m)
	case *pgproto3.Bind:
		sess.portals[m.DestinationPortal] = sess.prepared[m.PreparedStatement]
		_, err := sess.forwardMessage(m, nil)
		return err
	case *pgproto3.Describe, *pgproto3.Close:
		_, err := sess.forwardMessage(m, nil)
		return err
	case *pgproto3.Execute:
		st := sess.portals[m.Portal]
		if st == nil {
			return sess.fail(refuse("34000", "portal %q does not exist", m.Portal), ordinary)
		}
		return sess.execute(ctx, st, extended{sess, m})
	case *pgproto3.Flush:
		return sess.flush()
	case *pgproto3.Sync:
		return sess.sync()
	case *pgproto3.Terminate:
		return errDisconnected
	default:
		return sess.fail(refuse(notSupported, "message %T is not emulated", m), ordinary)
	}
}

// parse translates a statement and prepares the translation on PostgreSQL.
func (sess *session) parse(m *pgproto3.Parse) error {
	st, refused := sess.gateway.translate(m.Query)
	if refused != nil {
		sess.gateway.recordRefusal(refused, normalise(m.Query))
		return sess.fail(refused, ordinary)
	}

	sess.prepared[m.Name] = st
	_, err := sess.forwardMessage(&pgproto3.Parse{Name: m.Name, Query: st.sql, ParameterOIDs: m.ParameterOIDs}, nil)
	return err
}

// result summarises PostgreSQL's replies to one request: whether it failed, its command tag and the rows that it
// locked.
type result struct {
	failed     bool
	tag        string
	lockedKeys [][]byte // the first column of each row, if the statement locks rows
}

// forwardMessage sends PostgreSQL one message of the extended protocol, and buffers the replies for the
// client.
func (sess *session) forwardMessage(m pgproto3.FrontendMessage, st *statement) (result, error) {
	sess.backend.Send(m)
	sess.backend.Send(&pgproto3.Flush{})
	if err := sess.backend.Flush(); err != nil {
		return result{}, err
	}

	return sess.relayReplies(st, func(reply pgproto3.BackendMessage) bool {
		switch reply.(type) {
		case *pgproto3.ParseComplete, *pgproto3.BindComplete, *pgproto3.CloseComplete, *pgproto3.RowDescription, *pgproto3.NoData,
			*pgproto3.CommandComplete, *pgproto3.EmptyQueryResponse, *pgproto3.PortalSuspended:
			return true
		case *pgproto3.ErrorResponse:
			sess.skipUntilSync = true
			return true
		default:
			return false
		}
	})
}

// relayReplies reads PostgreSQL's replies to one request, and appends them to the buffer of output for the client. It
// stops after the request's final reply, which the caller identifies with the callback last. It returns a summary of
// the replies, such as whether the request failed.
func (sess *session) relayReplies(st *statement, last func(pgproto3.BackendMessage) bool) (result, error) {
	var r result
	for {
		reply, err := sess.backend.Receive()
		if err != nil {
			return r, err
		}

		switch m := reply.(type) {
		case *pgproto3.DataRow:
			if len(m.Values) > 0 && st != nil && st.locks {
				r.lockedKeys = append(r.lockedKeys, append([]byte(nil), m.Values[0]...))
			}
		case *pgproto3.CommandComplete:
			r.tag = string(m.CommandTag)
			if st != nil && st.tag != "" {
				reply = &pgproto3.CommandComplete{CommandTag: []byte(st.tag)}
			}
		case *pgproto3.ErrorResponse:
			r.failed = true
			// CockroachDB names only the constraint.
			m.SchemaName = ""
			m.TableName = ""
			m.ColumnName = ""
			m.DataTypeName = ""
			m.Position = 0
			m.InternalPosition = 0
			m.InternalQuery = ""
			m.Where = ""
			if m.Severity == "FATAL" || m.Severity == "PANIC" {
				sess.send(reply)
				return r, fmt.Errorf("%s: %w", m.Code, errBadReply)
			}
		case *pgproto3.CopyInResponse, *pgproto3.CopyOutResponse, *pgproto3.CopyBothResponse:
			return r, errBadReply
		}

		sess.send(reply)
		if last(reply) {
			return r, nil
		}
	}
}

// sync handles a client's Sync message, which ends a pipeline of the extended protocol. It forwards the message to
// PostgreSQL, and relays the replies up to ReadyForQuery.
func (sess *session) sync() error {
	sess.skipUntilSync = false
	sess.backend.Send(&pgproto3.Sync{})
	if err := sess.backend.Flush(); err != nil {
		return err
	}

	var status byte
	_, err := sess.relayReplies(nil, func(reply pgproto3.BackendMessage) bool {
		ready, ok := reply.(*pgproto3.ReadyForQuery)
		if ok {
			status = ready.TxStatus
		}
		return ok
	})
	if err != nil {
		return err
	}

	sess.endRoundTrip(status)
	return sess.flush()
}

// endRoundTrip records a round trip, and updates the transaction state from the status in ReadyForQuery.
func (sess *session) endRoundTrip(status byte) {
	if len(sess.executed) > 0 {
		sess.gateway.recordRoundTrip(sess.executed)
		sess.executed = nil
	}

	if status == 'I' {
		sess.tx = transaction{committed: sess.tx.committed || sess.tx.ran && !sess.tx.failed}
	}
	sess.tx.ran = false
	sess.tx.failed = status == 'E'
}

// invalidSQL is sent to PostgreSQL when the emulator fails a statement. The text causes a syntax error, so that
// PostgreSQL aborts the open transaction too.
const invalidSQL = "emulated failure"

// fail sends the client the error r, and aborts the open transaction on PostgreSQL. If the failed statement is a
// COMMIT, fail also ends the transaction with a ROLLBACK.
func (sess *session) fail(r *refusal, of kind) error {
	committing := of == commit
	mark := len(sess.out)
	abort := invalidSQL
	if committing {
		abort = "ROLLBACK"
	}

	steps := []pgproto3.FrontendMessage{&pgproto3.Parse{Query: abort}}
	if committing {
		steps = append(steps, &pgproto3.Bind{}, &pgproto3.Execute{})
	}
	for _, m := range steps {
		if _, err := sess.forwardMessage(m, nil); err != nil {
			return err
		}
	}

	sess.out = r.encode(sess.out[:mark])
	sess.skipUntilSync = true
	sess.tx.failed = sess.tx.open && !committing
	if committing {
		sess.tx.open = false
	}

	if r.severity == "FATAL" {
		return errors.Join(sess.flush(), errDisconnected)
	}
	return nil
}
