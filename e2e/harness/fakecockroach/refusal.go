package fakecockroach

import (
	"fmt"

	"github.com/jackc/pgx/v5/pgproto3"
)

const (
	notSupported      = "0A000"
	readOnly          = "25006"
	noTransaction     = "25000"
	activeTransaction = "25001"
	unknownObject     = "42704"
	noDatabase        = "3D000"
	queryCanceled     = "57014"
	draining          = "57P01"
	uncategorised     = "XXUUU"
	likewiseRule      = "XXLIK" // not a real SQLSTATE: the statement breaks a Likewise rule
)

// refusal is an error that the emulator sends to a client.
type refusal struct {
	severity, code, message string
}

func refuse(code, format string, args ...any) *refusal {
	return &refusal{severity: "ERROR", code: code, message: fmt.Sprintf(format, args...)}
}

// fatal returns a refusal after which the emulator closes the connection.
func fatal(code, format string, args ...any) *refusal {
	r := refuse(code, format, args...)
	r.severity = "FATAL"
	return r
}

// failure converts an internal error of the emulator to an error for the client.
func failure(operation string, err error) *refusal {
	return refuse(uncategorised, "%s: %v", operation, err)
}

func (r *refusal) encode(to []byte) []byte {
	m := pgproto3.ErrorResponse{
		Severity: r.severity, SeverityUnlocalized: r.severity, Code: r.code, Message: r.message,
	}
	out, err := m.Encode(to)
	if err != nil {
		return to // unreachable: Encode fails only for messages over 1 GiB
	}
	return out
}
