package sqldb

import (
	"errors"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

var errShardMissing = errors.New(`a count cannot be lowered, because its counter shard is missing: run "likewise reconcile"`)

// conditionError is the error of a statement that aborted its transaction because a condition did not hold.
type conditionError struct {
	meaning, cause error
}

func (e *conditionError) Error() string   { return e.meaning.Error() }
func (e *conditionError) Unwrap() []error { return []error{e.meaning, e.cause} }

// explainCondition replaces the text of err if a statement raised err on purpose. Such a statement casts a text to an
// integer, and both databases quote that text in their message. Only the message changes: the SQLSTATE stays.
func explainCondition(err error) error {
	pgErr, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || pgErr.Code != "22P02" { // invalid_text_representation
		return err
	}
	for text, meaning := range map[string]error{
		"counter shard missing":                  errShardMissing,
		"reaction changed since it was read":     errors.New("a reaction changed since it was read: another program has written the table reactions"),
		"another projector moved a cursor first": errors.New("another projector moved a cursor first"),
	} {
		if strings.Contains(pgErr.Message, text) {
			return &conditionError{meaning, err}
		}
	}
	return err
}
