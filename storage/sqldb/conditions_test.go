package sqldb

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"likewise/storage/failurelog"
)

func TestExplainConditionKnowsEveryStatement(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("sql/*/*.sql")
	require.NoError(t, err)
	var conditions []string
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, match := range regexp.MustCompile(`ELSE '([^']+)' END\)::INT`).FindAllSubmatch(text, -1) {
			conditions = append(conditions, string(match[1]))
		}
	}
	require.NotEmpty(t, conditions)
	for _, condition := range conditions {
		for _, format := range []string{"invalid input syntax for type bigint: %q", "could not parse %q as type int"} {
			err := explainCondition(&pgconn.PgError{Code: "22P02", Message: fmt.Sprintf(format, condition)})
			require.NotContains(t, err.Error(), "type")
			require.Equal(t, "22P02", SQLState(err))
			require.Equal(t, condition == "counter shard missing", IsNegativeCounter(err))
		}
	}
	other := &pgconn.PgError{Code: "22P02", Message: `invalid input syntax for type bigint: "cat"`}
	require.Same(t, other, explainCondition(other))
}

func TestRecordPollLogsRefusedLoginInsteadOfTheJob(t *testing.T) {
	t.Parallel()
	cfg, err := pgconn.ParseConfig("host=127.0.0.1")
	require.NoError(t, err)
	for cause, want := range map[error]int{
		net.ErrClosed:                  0,
		&pgconn.PgError{Code: "57P03"}: 0, // cannot_connect_now
		&pgconn.PgError{Code: "28P01"}: 1, // invalid_password
		&pgconn.PgError{Code: "53300"}: 1, // too_many_connections
	} {
		cfg.DialFunc = func(context.Context, string, string) (net.Conn, error) { return nil, cause }
		_, err := pgconn.ConnectConfig(t.Context(), cfg)

		core, lines := observer.New(zap.WarnLevel)
		db := DB{polls: failurelog.New(zap.New(core), "", "")}
		require.NoError(t, db.RecordPoll(nil))
		require.ErrorAs(t, db.RecordPoll(err), new(failurelog.ReportedError))
		require.Equal(t, want, lines.Len(), err)
		require.Equal(t, SQLState(cause) != "53300", IsRejection(err), err)
		require.False(t, IsInvalidRow(err), err)
	}
}
