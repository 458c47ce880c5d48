package storage

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"unicode/utf8"
)

type (
	// VideoID identifies a video. It is opaque and compared byte by byte.
	VideoID string
	// UserID is a user's id in the form that tables hold. It is compared byte by
	// byte. EncodeUserID makes it from input, and DecodeUserID reverses that for output.
	UserID string
	// Slot is the partition of the key space that holds a (video, user): 0 to Slots-1. It is
	// always routing.SlotOf of the two ids.
	Slot int64
)

// MaxSubject is the maximum length in bytes of a subject, the user id in a bearer token. OpenID Connect sets this
// limit. The stored UserID can be three times as long, because escaping turns one byte into three.
const MaxSubject = 255

// MadeUpPrefix starts the ids of made-up users. An import that has only a video's totals creates one such user for each
// reaction. OpenID Connect allows only ASCII in a subject, so no real user's id has this prefix.
const MadeUpPrefix = "§total:"

// UserIDRule describes a valid user id, for error messages.
const UserIDRule = `1 to 255 bytes of UTF-8 without the prefix "` + MadeUpPrefix + `"`

// MadeUpUser returns the stored id of a synthetic user, which an import creates when it has only a video's totals.
// The id cannot collide with a real user's id, because EncodeUserID rejects MadeUpPrefix.
func MadeUpUser(name string) UserID { return escape(MadeUpPrefix + name) }

// Moved returns the user who holds u's reaction after a merge of two videos. For a real user, that is u.
//
// All videos have the same made-up users, but their totals must add up. So on any other video than the one that it was
// imported for, a made-up user's id ends with "@" and a hash of that video. The id does not depend on the path of
// merges. It therefore never grows, and no repeated merge counts a reaction twice.
func (u UserID) Moved(from, to VideoID) UserID {
	id := string(u)
	if !strings.HasPrefix(DecodeUserID(u), MadeUpPrefix) {
		return u
	}

	if !strings.Contains(id, "@") {
		id += movedSuffix(from)
	}
	return UserID(strings.TrimSuffix(id, movedSuffix(to)))
}

// movedSuffix returns "@" and 16 hexadecimal digits. It must never change, because stored ids depend on it.
func movedSuffix(video VideoID) string { return fmt.Sprintf("@%.8x", sha256.Sum256([]byte(video))) }

// EncodeUserID returns the stored form of a subject. Every byte that isPlainByte
// rejects becomes "!" and two hexadecimal digits: a/b is stored as a!2Fb.
// It reports false unless the subject meets UserIDRule.
func EncodeUserID(subject string) (UserID, bool) {
	if subject == "" || len(subject) > MaxSubject || !utf8.ValidString(subject) || strings.HasPrefix(subject, MadeUpPrefix) {
		return "", false
	}
	return escape(subject), true
}

// VisitorPrefix begins the id of each visitor: a browser without an account.
const VisitorPrefix = "visitor:"

// IsVisitor reports whether the id has the form of a visitor's id.
func (u UserID) IsVisitor() bool { return strings.HasPrefix(string(u), VisitorPrefix) }

func escape(subject string) UserID {
	const digits = "0123456789ABCDEF"

	id := make([]byte, 0, 3*MaxSubject)
	for _, c := range []byte(subject) {
		if isPlainByte(c) {
			id = append(id, c)
		} else {
			id = append(id, '!', digits[c>>4], digits[c&0xF])
		}
	}

	if len(id) == len(subject) {
		return UserID(subject) // saves an allocation
	}
	return UserID(id)
}

// DecodeUserID reverses EncodeUserID: it returns the user id as it is written in the user's token.
// A "!" without two hexadecimal digits stays unchanged.
func DecodeUserID(id UserID) string {
	if !strings.Contains(string(id), "!") {
		return string(id)
	}

	subject := make([]byte, 0, MaxSubject)
	for i := 0; i < len(id); i++ {
		if id[i] == '!' && i+2 < len(id) {
			if longer, err := hex.AppendDecode(subject, []byte(id[i+1:i+3])); err == nil {
				subject = longer
				i += 2
				continue
			}
		}
		subject = append(subject, id[i])
	}
	return string(subject)
}

// MaxVideoID is the maximum length of a video id in bytes.
const MaxVideoID = 255

// VideoIDRule describes a valid video id, for error messages. The .proto files state the same rule.
const VideoIDRule = "1 to 255 bytes of UTF-8 without control characters"

// Valid reports whether the id meets VideoIDRule. The control characters are U+0000 to U+001F and U+007F to U+009F.
func (v VideoID) Valid() bool {
	for _, r := range v {
		if r < 0x20 || r >= 0x7F && r <= 0x9F {
			return false
		}
	}
	return v != "" && len(v) <= MaxVideoID && utf8.ValidString(string(v))
}

// isPlainByte reports whether c stays unescaped in a stored user id.
// The set must never change, because stored user ids and their slots depend on it.
func isPlainByte(c byte) bool {
	switch c {
	case '-', '.', '_', '~', ':', '@', '+', '=', ',', '|':
		return true
	default:
		return c >= 'A' && c <= 'Z' || c >= 'a' && c <= 'z' || c >= '0' && c <= '9'
	}
}

// Slots is the number of partitions into which (video, user) keys are hashed. It never changes.
const Slots = 256

// Reaction is the state of one (video, user). The database stores the numbers, so they must not change.
type Reaction int16

// The reactions. None is the state of a key that has no row.
const (
	None    Reaction = 0
	Like    Reaction = 1
	Dislike Reaction = 2
)

// Valid reports whether r is one of the three reactions.
func (r Reaction) Valid() bool { return r >= None && r <= Dislike }

// String returns the reaction's name in the public API.
func (r Reaction) String() string {
	switch r {
	case None:
		return "NONE"
	case Like:
		return "LIKE"
	case Dislike:
		return "DISLIKE"
	default:
		return fmt.Sprintf("Reaction(%d)", int16(r))
	}
}
