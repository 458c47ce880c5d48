package sqldb

import (
	"context"
	"errors"
	"io"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"likewise/storage/internal/pgsession"
)

func TestRetryReadRetriesOnlyTransientErrors(t *testing.T) {
	t.Parallel()
	pool, err := pgxpool.New(t.Context(), "postgres://ann@127.0.0.1:1/nothing")
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	noPool, err := pgx.Connect(t.Context(), "postgres://ann@127.0.0.1:1/nothing")
	require.Nil(t, noPool)
	for name, c := range map[string]struct {
		err   error
		reads int
	}{
		"broken connection":     {io.ErrUnexpectedEOF, maxReadAttempts},
		"server shutdown":       {&pgconn.PgError{Code: "57P01"}, maxReadAttempts},
		"serialization failure": {&pgconn.PgError{Code: "40001"}, maxReadAttempts},
		"statement timeout":     {&pgconn.PgError{Code: "57014"}, 1},
		"syntax error":          {&pgconn.PgError{Code: "42601"}, 1},
		"connection refused":    {err, 1},
		"missing row":           {pgx.ErrNoRows, 1},
		"success":               {nil, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			reads := 0
			_, err := RetryRead(t.Context(), &pgsession.Pool{Pool: pool}, func() (int, error) {
				reads++
				return 0, c.err
			})
			require.Equal(t, c.err, err)
			require.Equal(t, c.reads, reads)
		})
	}

	t.Run("no retry after the caller cancels", func(t *testing.T) {
		t.Parallel()
		ctx, cancel := context.WithCancel(t.Context())
		reads := 0
		_, err := RetryRead(ctx, nil, func() (int, error) {
			reads++
			cancel()
			return 0, errors.New("broken")
		})
		require.Error(t, err)
		require.Equal(t, 1, reads)
	})
}
