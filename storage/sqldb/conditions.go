package sqldb

import (
	"errors"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// conditionError is the error of a statement that aborted its transaction because a condition did not hold.
type conditionError struct {
	meaning string
	cause   error
}

func (e *conditionError) Error() string { return e.meaning }
func (e *conditionError) Unwrap() error { return e.cause }

// explainCondition replaces the text of err if a statement raised err on purpose. Such a statement casts a text to an
// integer, and both databases quote that text in their message. Only the message changes: the SQLSTATE stays.
func explainCondition(err error) error {
	pgErr, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || pgErr.Code != "22P02" { // invalid_text_representation
		return err
	}
	for text, meaning := range map[string]string{
		"counter shard missing":                  `cannot lower a count, because its counter shard is missing: run "likewise reconcile"`,
		"reaction changed since it was read":     "a reaction changed since it was read: another program has written the table reactions",
		"another projector moved a cursor first": "another projector moved a cursor first",
	} {
		if strings.Contains(pgErr.Message, text) {
			return &conditionError{meaning, err}
		}
	}
	return err
}
