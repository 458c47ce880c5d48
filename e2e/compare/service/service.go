// Package service holds two like counters that a team could write in an afternoon: one on two PostgreSQL
// tables, and one on Redis. They serve the two REST calls of the like button, and verify the same tokens as Likewise.
package service

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/golang-jwt/jwt/v5"
)

// Item is the reply for one video. Own is the caller's reaction: 0 for none, 1 for a like, 2 for a dislike.
type Item struct {
	VideoID  string `json:"videoId"`
	Likes    int64  `json:"likes,string"`
	Dislikes int64  `json:"dislikes,string"`
	Own      int64  `json:"ownReaction"`
}

// Store keeps reactions and counts.
type Store interface {
	// Set stores a user's reaction, and returns the video's counts. key is the idempotency key.
	Set(ctx context.Context, video, user, key string, reaction int64) (Item, error)
	// Page returns the counts of videos. If user is not empty, it also returns the user's reactions.
	Page(ctx context.Context, user string, videos []string) ([]Item, error)
	// Verify returns an error if the stored counts differ from a recount of the reactions.
	Verify(ctx context.Context) error
}

// Handler serves a store over HTTP. secret verifies the tokens.
func Handler(store Store, secret []byte) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("PUT /v1/videos/{id}/reaction", func(w http.ResponseWriter, r *http.Request) {
		var body struct{ Reaction, IdempotencyKey string }
		user := userOf(r, secret)
		if user == "" || json.NewDecoder(r.Body).Decode(&body) != nil {
			http.Error(w, "bad request", http.StatusBadRequest)
			return
		}

		reaction := map[string]int64{"LIKE": 1, "DISLIKE": 2}[body.Reaction]
		item, err := store.Set(r.Context(), r.PathValue("id"), user, body.IdempotencyKey, reaction)
		reply(w, item, err)
	})

	mux.HandleFunc("GET /v1/reaction-counts:batchGet", func(w http.ResponseWriter, r *http.Request) {
		items, err := store.Page(r.Context(), userOf(r, secret), r.URL.Query()["videoIds"])
		reply(w, items, err)
	})

	mux.HandleFunc("GET /verify", func(w http.ResponseWriter, r *http.Request) { reply(w, "ok", store.Verify(r.Context())) })
	return mux
}

// userOf returns the subject of the request's token, or "" without a valid token.
func userOf(r *http.Request, secret []byte) string {
	token, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	if !ok {
		return ""
	}

	var claims jwt.RegisteredClaims
	key := func(*jwt.Token) (any, error) { return secret, nil }
	if _, err := jwt.ParseWithClaims(token, &claims, key, jwt.WithValidMethods([]string{"HS256"})); err != nil {
		return ""
	}
	return claims.Subject
}

func reply(w http.ResponseWriter, value any, err error) {
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}

	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(value) // fails only if the client has disconnected
}
