package routing

import (
	"crypto/sha256"
	"strconv"
)

// Slot is a partition of the key space. A key is a video id and a user id.
type Slot uint8

// Slots is the number of slots. It never changes, because the database stores reactions by slot.
const Slots = 256

// String returns the slot's number.
func (s Slot) String() string { return strconv.Itoa(int(s)) }

// maxKey is the longest key that SlotOf hashes without allocating: two ids of 128 bytes and a separator.
const maxKey = 128 + 1 + 128

// SlotOf returns the slot of a user's reaction to a video: the first byte of
//
//	SHA-256(video || 0x00 || user)
//
// user is the stored form of the id (a!2Fb for the subject a/b), so the slot can be
// computed from a row. For a subject without escaped bytes both forms are equal.
//
// SlotOf must never change. No valid id contains a zero byte, so ("ab", "c") and ("a", "bc")
// are different keys. To compute a slot in a shell, run
//
//	printf '%s\0%s' "$video" "$user" | sha256sum | cut -c1-2
//
// In PostgreSQL, select
//
//	get_byte(sha256(video::bytea || '\x00'::bytea || "user"::bytea), 0)
func SlotOf(video, user string) Slot {
	key := make([]byte, 0, maxKey)
	key = append(key, video...)
	key = append(key, 0)
	key = append(key, user...)
	sum := sha256.Sum256(key)
	return Slot(sum[0])
}
