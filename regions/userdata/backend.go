package userdata

import (
	"context"

	"likewise/storage"
	"likewise/storage/erasure"
	"likewise/storage/lists"
	"likewise/storage/sqlstore"
)

// Backend has the functions of the packages lists and erasure. Tests of the protocols replace it to inject errors.
type Backend interface {
	ByUser(ctx context.Context, user storage.UserID, after lists.Entry, limit int) ([]lists.Entry, error)
	ByVideo(ctx context.Context, video storage.VideoID, after lists.Entry, limit int) ([]lists.Entry, error)
	Erase(ctx context.Context, user storage.UserID, log func(erasure.Receipt)) (erasure.Receipt, error)
}

// NewBackend returns the Backend of a database.
func NewBackend(store *sqlstore.Store) Backend { return database{store} }

type database struct{ store *sqlstore.Store }

func (d database) ByUser(ctx context.Context, user storage.UserID, after lists.Entry, limit int) ([]lists.Entry, error) {
	return lists.ByUser(ctx, d.store, user, after, limit)
}

func (d database) ByVideo(ctx context.Context, video storage.VideoID, after lists.Entry, limit int) ([]lists.Entry, error) {
	return lists.ByVideo(ctx, d.store, video, after, limit)
}

func (d database) Erase(ctx context.Context, user storage.UserID, log func(erasure.Receipt)) (erasure.Receipt, error) {
	return erasure.Request(ctx, d.store, user, log)
}
