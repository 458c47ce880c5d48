package sqlstore_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// openWithReplica opens a store that reads counts from a standby of its database.
func openWithReplica(t *testing.T, url, replica string, options ...storagetest.Option) *sqlstore.Store {
	t.Helper()
	return storagetest.Open(t, url, append(options, func(c *sqlstore.Config) { c.ReplicaURL = replica })...)
}

// awaitFollowerCount polls the follower until it returns a count with an as-of after from.
func awaitFollowerCount(t *testing.T, s *sqlstore.Store, video storage.VideoID, from time.Time) storage.CountShards {
	t.Helper()
	var got storage.CountShards
	until(t, func() bool {
		var err error
		got, err = s.CountShards(t.Context(), storage.Follower, video)
		return err == nil && got.AsOf.After(from)
	}, "the follower answers as of a time after %s", from)
	return got
}

// R42: counts are read from the standby, and report their source and as-of.
func TestCountsComeFromTheStandby(t *testing.T) {
	t.Parallel()
	url := storagetest.URL(t)
	s := openWithReplica(t, url, storagetest.Replica(t, url))
	began, err := s.Now(t.Context())
	require.NoError(t, err)

	result, err := s.Set(t.Context(), set("cat", "ann", storage.Like))
	require.NoError(t, err)
	got := awaitFollowerCount(t, s, "cat", result.CommittedAt)
	require.Equal(t, storage.Follower, got.Source)
	require.Equal(t, storage.Tally{Likes: 1}, sum(got))
	require.Equal(t, storage.VideoActive, got.Video)
	require.True(t, got.AsOf.After(began))

	setState(t, s, "cat", storage.VideoDeleted)
	var many []storage.CountShards
	until(t, func() bool {
		var err error
		many, err = s.CountShardsOf(t.Context(), storage.Follower, []storage.VideoID{"nowhere", "cat"})
		return err == nil && many[1].Video == storage.VideoDeleted
	}, "the follower sees the video's state")
	require.Equal(t, many[0].AsOf, many[1].AsOf, "both counts come from one snapshot")
	require.Equal(t, storage.Follower, many[0].Source)
	require.Empty(t, many[0].Shards)
	require.Equal(t, storage.Tally{Likes: 1}, sum(many[1]))

	none, err := s.CountShardsOf(t.Context(), storage.Follower, nil)
	require.NoError(t, err)
	require.Empty(t, none)
	strong, err := s.CountShards(t.Context(), storage.Primary, "cat")
	require.NoError(t, err)
	require.Equal(t, storage.Primary, strong.Source)
}
