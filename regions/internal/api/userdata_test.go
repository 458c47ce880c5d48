package api

import (
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/auth"
	"likewise/storage"
	"likewise/storage/storagetest"
)

func TestMain(m *testing.M) { storagetest.Main(m) }

// contextOf returns the context of a call by user.
func contextOf(t *testing.T, user string) context.Context {
	t.Helper()
	secret := []byte("a secret of at least 32 bytes, for tests")
	authenticator, err := auth.New(auth.Config{Secret: secret}, zap.NewNop(), nil)
	require.NoError(t, err)
	token, err := auth.IssueToken(secret, auth.Claims{Subject: user}, time.Hour)
	require.NoError(t, err)
	ctx, err := authenticator.Authorize(t.Context(), auth.AccessUser, http.Header{"Authorization": {"Bearer " + token}})
	require.NoError(t, err)
	return ctx
}

type page interface {
	GetReactions() []*likewisev1.ListedReaction
	GetNextPageToken() string
}

// R55, R56: a client reads a list page by page while other reactions change. Each unchanged reaction must appear exactly
// once. Reactions that were written in one batch have equal timestamps, so the test also covers ties in the order.
func TestPagesListUnchangedReactionOnce(t *testing.T) {
	const n = 60
	store := storagetest.Store(t)
	cfg, ctx := Config{UserData: store, Audit: zap.NewNop()}, contextOf(t, "ann")
	users, admin := &ReactionService{cfg: cfg}, NewAdminService(cfg)
	for name, list := range map[string]struct {
		set  func(id string, r storage.Reaction) storage.Set
		read func(size int32, token string) (page, error)
	}{
		"by user": {
			func(id string, r storage.Reaction) storage.Set { return storagetest.Set(` "é" `+id, "ann", r) },
			func(size int32, token string) (page, error) {
				return users.ListMyReactions(ctx, &likewisev1.ListMyReactionsRequest{PageSize: size, PageToken: token})
			},
		},
		"by video": {
			func(id string, r storage.Reaction) storage.Set { return storagetest.Set("cat", id, r) },
			func(size int32, token string) (page, error) {
				return admin.ListReactions(ctx, &likewisev1.ListReactionsRequest{VideoId: "cat", PageSize: size, PageToken: token})
			},
		},
	} {
		storagetest.WriteMany(t, store, n, func(i int) storage.Set { return list.set(fmt.Sprint("fixed-", i), storage.Like) })
		for _, changes := range []int{0, 10} {
			for size, pagesWithoutChanges := range map[int32]int{0: 1, 1: n, n - 1: 2, n: 1, n + 1: 1} {
				var fixed []string
				var times []int64
				pages := 0
				for token := ""; pages == 0 || token != ""; pages++ {
					storagetest.WriteMany(t, store, changes, func(i int) storage.Set { return list.set(fmt.Sprint("changing-", i), storage.Reaction((i+pages)%3)) })
					p, err := list.read(size, token)
					require.NoError(t, err)
					for _, r := range p.GetReactions() {
						times = append(times, -r.GetUpdatedAt().AsTime().UnixMicro())
						if key := r.GetVideoId() + r.GetUserId(); strings.Contains(key, "fixed") {
							fixed = append(fixed, key)
						}
					}
					token = p.GetNextPageToken()
				}
				require.Len(t, fixed, n, "%s, size %d", name, size)
				require.Len(t, slices.Compact(slices.Sorted(slices.Values(fixed))), n, "%s, size %d", name, size)
				require.True(t, changes > 0 || pages == pagesWithoutChanges, "%s, size %d: %d pages", name, size, pages)
				require.True(t, name != "by user" || slices.IsSorted(times), "newest first")
			}
		}
	}
}

func TestPageTokenMustBeIntact(t *testing.T) {
	for _, text := range []string{"x", `256 1 "v" u`, `-1 1 "v" u`, `1 -1 "v" u`, `1 1 "\x00" u`, `1 1 "\xff" u`, "1 1 \"v\" \x00", "1 1 \"v\" \xff", `1 1 "v" u `} {
		_, ok := decodePosition(base64.RawURLEncoding.EncodeToString([]byte(text)))
		require.False(t, ok, "%q", text)
	}
}

// R56
func TestListReactionsWritesAuditLine(t *testing.T) {
	core, lines := observer.New(zap.InfoLevel)
	admin := NewAdminService(Config{UserData: storagetest.Store(t), Audit: zap.New(core)})
	_, err := admin.ListReactions(contextOf(t, "root"), &likewisev1.ListReactionsRequest{VideoId: "cat"})
	require.NoError(t, err)
	require.Equal(t, 1, lines.FilterField(zap.String("video_id", "cat")).FilterField(zap.String("subject", "root")).Len())
}
