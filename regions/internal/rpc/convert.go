package rpc

import (
	"strconv"
	"strings"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/routing"
	"likewise/storage"
)

var (
	errBadReaction   = &InvalidError{Field: "reaction", Message: "must be NONE, LIKE or DISLIKE"}
	errBadVideoState = &InvalidError{Field: "state", Message: "must be ACTIVE, DISABLED or DELETED"}
)

// SlotOf returns the slot that stores a user's reaction to a video.
func SlotOf(video storage.VideoID, user storage.UserID) storage.Slot {
	return storage.Slot(routing.SlotOf(string(video), string(user)))
}

// ReactionToProto converts a reaction.
func ReactionToProto(reaction storage.Reaction) likewisev1.Reaction {
	switch reaction {
	case storage.None:
		return likewisev1.Reaction_NONE
	case storage.Like:
		return likewisev1.Reaction_LIKE
	case storage.Dislike:
		return likewisev1.Reaction_DISLIKE
	default:
		return likewisev1.Reaction_REACTION_UNSPECIFIED
	}
}

// ReactionFromProto converts a reaction. It returns an *InvalidError for an unspecified or unknown value.
func ReactionFromProto(reaction likewisev1.Reaction) (storage.Reaction, error) {
	switch reaction {
	case likewisev1.Reaction_NONE:
		return storage.None, nil
	case likewisev1.Reaction_LIKE:
		return storage.Like, nil
	case likewisev1.Reaction_DISLIKE:
		return storage.Dislike, nil
	default:
		return storage.None, errBadReaction
	}
}

// VideoStateToProto converts the state of a video.
func VideoStateToProto(state storage.VideoState) likewisev1.VideoState {
	switch state {
	case storage.VideoActive:
		return likewisev1.VideoState_ACTIVE
	case storage.VideoDisabled:
		return likewisev1.VideoState_DISABLED
	case storage.VideoDeleted:
		return likewisev1.VideoState_DELETED
	default:
		return likewisev1.VideoState_VIDEO_STATE_UNSPECIFIED
	}
}

// VideoStateFromProto converts the state of a video. It returns an *InvalidError for an unspecified or unknown value.
func VideoStateFromProto(state likewisev1.VideoState) (storage.VideoState, error) {
	switch state {
	case likewisev1.VideoState_ACTIVE:
		return storage.VideoActive, nil
	case likewisev1.VideoState_DISABLED:
		return storage.VideoDisabled, nil
	case likewisev1.VideoState_DELETED:
		return storage.VideoDeleted, nil
	default:
		return 0, errBadVideoState
	}
}

// ETag formats the version of a reaction as a strong entity tag, such as "7" with the quotes.
func ETag(version int64) string { return `"` + strconv.FormatInt(version, 10) + `"` }

// PlainETag removes the marks that a compressing proxy adds to an ETag. nginx turns "7"
// into W/"7", and Apache into "7-gzip". The version in the ETag stays exact.
func PlainETag(tag string) string {
	tag = strings.TrimPrefix(tag, "W/")
	for _, suffix := range []string{`-gzip"`, `-br"`, `-zstd"`} {
		if plain, found := strings.CutSuffix(tag, suffix); found {
			return plain + `"`
		}
	}
	return tag
}
