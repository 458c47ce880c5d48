package server

import (
	"context"
	"fmt"
	"math"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/creasty/defaults"
	"github.com/stretchr/testify/require"

	"likewise/regions/limits"
	"likewise/storage"
)

func defaultLimits() (cfg limits.Config) {
	defaults.MustSet(&cfg)
	return cfg
}

// keyedLike returns a like by the numbered user. Its ids and its idempotency key have the given lengths.
func keyedLike(user, userBytes, videoBytes, keyBytes int) storage.Set {
	return storage.Set{
		User:           storage.UserID(fmt.Sprintf("%0*d", userBytes, user)),
		Video:          storage.VideoID(strings.Repeat("v", videoBytes)),
		IdempotencyKey: strings.Repeat("k", keyBytes),
		Desired:        storage.Like,
	}
}

// disk counts the bytes of the writes that the limits admit.
type disk struct{ bytes int }

func (d *disk) commit(_ context.Context, set storage.Set) (storage.Result, error) {
	if set.OverLimit.Reaction {
		return storage.Result{}, &storage.LimitError{}
	}

	used := storage.Usage{Reaction: true, Key: true}
	d.bytes += limits.StoredBytes(set, used)

	return storage.Result{Used: used}, nil
}

// R54, R59: each client sends the largest write every ten seconds for two days, which is more than its quota allows.
func TestDefaultLimitsBoundDailyBytesAsDocumented(t *testing.T) {
	t.Parallel()

	const erasureBytes = 2000 // a pending record with the longest user id, the complete record, and their index entries

	guide, err := os.ReadFile("../../../../deploy/docs/limits.md")
	require.NoError(t, err)

	for _, client := range []struct {
		name, network   string
		users, maxBytes int
	}{
		{"one user", "", 1, 20e6},
		{"one visitor", "school", 1, 20e6},
		{"all visitors of one network", "school", 1000, 50e6},
	} {
		synctest.Test(t, func(t *testing.T) {
			limiter := limits.New(defaultLimits(), nil)
			ticks := time.Tick(10 * time.Second)
			row := "| " + client.name

			for range 2 {
				var day disk
				for i := range 24 * 360 {
					<-ticks
					_, _ = limiter.Receive(t.Context(), client.network, keyedLike(i%client.users, 765, 255, 128), day.commit)
					_ = limiter.Erase(t.Context(), client.name, func() error {
						day.bytes += erasureBytes
						return nil
					})
				}

				require.LessOrEqual(t, day.bytes, client.maxBytes, client.name)
				row += fmt.Sprintf(" | %.1f MB", math.Ceil(float64(day.bytes)/1e5)/10)
			}

			require.Contains(t, string(guide), row)
		})
	}
}

// R54, R61: a visitor's id has 47 bytes, and the button's keys have up to 43 bytes.
func TestDefaultLimitsLet1000VisitorsOfANetworkLike20PostsEach(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		limiter := limits.New(defaultLimits(), nil)

		for i := range 1000 * 20 {
			_, err := limiter.Receive(t.Context(), "school", keyedLike(i/20, 47, 40, 43), new(disk).commit)
			require.NoError(t, err, "like %d", i)
			time.Sleep(10 * time.Millisecond)
		}
	})
}
