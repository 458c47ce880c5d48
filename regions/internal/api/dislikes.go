package api

import (
	"context"

	"google.golang.org/protobuf/types/known/timestamppb"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/auth"
	"likewise/regions/internal/countcache"
	"likewise/regions/internal/rpc"
	"likewise/storage"
)

var errDislikesOff = &rpc.InvalidError{Field: "reaction", Message: "cannot be a dislike, because the node runs with --dislikes off"}

// visibility says whether a reply may contain the number of dislikes. The zero value hides the number.
type visibility int

const (
	hideDislikes visibility = iota
	showDislikes
)

// publicVisibility returns the visibility for a caller without the service or admin scope.
func (s *ReactionService) publicVisibility() visibility {
	if s.cfg.Dislikes == likewisev1.DislikeMode_DISLIKES_PUBLIC {
		return showDislikes
	}
	return hideDislikes
}

// visibilityFor returns the visibility for the caller in ctx. A public read has no caller in ctx, so visibilityFor
// verifies the read's token itself. An invalid token counts as no token.
func (s *ReactionService) visibilityFor(ctx context.Context) visibility {
	if s.publicVisibility() == showDislikes {
		return showDislikes
	}

	caller, authenticated := auth.CallerFrom(ctx)
	if call, ok := rpc.CallFrom(ctx); ok && !authenticated && call.Header.Get("Authorization") != "" {
		caller, _ = s.cfg.Authenticator.Identify(ctx, call.Header)
	}

	if isPrivileged(caller) {
		return showDislikes
	}
	return hideDislikes
}

// countsMessages holds a Counts message with the values that the message points to, so that one allocation suffices.
type countsMessages struct {
	counts   likewisev1.Counts
	asOf     timestamppb.Timestamp
	dislikes int64
}

// fill builds the Counts message of every reply, and is the only place that hides dislikes. ETags and stream events
// are derived from the message, so they cannot reveal a hidden number.
func (m *countsMessages) fill(counts countcache.Counts, v visibility) *likewisev1.Counts {
	m.asOf.Seconds = counts.AsOf.Unix()
	m.asOf.Nanos = int32(counts.AsOf.Nanosecond()) //nolint:gosec // below 1e9
	m.counts.AsOf = &m.asOf

	m.counts.Likes = counts.Likes
	m.counts.Disabled = counts.Disabled
	if v == showDislikes {
		m.dislikes = counts.Dislikes
		m.counts.Dislikes = &m.dislikes
	}

	switch counts.Source {
	case storage.Follower:
		m.counts.Source = likewisev1.CountSource_FOLLOWER
	case storage.Primary:
		m.counts.Source = likewisev1.CountSource_PRIMARY
	}
	return &m.counts
}
