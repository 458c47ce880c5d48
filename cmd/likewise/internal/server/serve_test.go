package server

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage/sqldb"
)

func TestConnectErrorNamesTheFlagOfItsURL(t *testing.T) {
	t.Parallel()
	var c Serve
	c.Store.URL = "postgres://writer@primary:5432/likewise"
	c.Store.FollowerURL = "postgres://counts@standby:5432/likewise"
	about := func(user, address string) error {
		return &sqldb.ConnectError{Reason: sqldb.ReasonNoRights, User: user, Address: address, Database: "likewise"}
	}
	require.Equal(t, "database-url", c.databaseFlag(about("writer", "primary:5432")))
	require.Equal(t, "follower-url", c.databaseFlag(about("counts", "standby:5432")))
	require.Equal(t, "database-url", c.databaseFlag(about("other", "elsewhere:1")))
	require.Equal(t, "database-url", c.databaseFlag(errors.New("something else")))

	for _, address := range []string{"primary:5433", "primary:54321", "primary-2:5432"} {
		c.Store.FollowerURL = "postgres://writer@" + address + "/likewise"
		require.Equal(t, "follower-url", c.databaseFlag(about("writer", address)), address)
	}
}
