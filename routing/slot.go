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

// maxKey is the longest key that SlotOf hashes without allocating: two ids of 255 bytes and a separator.
const maxKey = 255 + 1 + 255

// SlotOf returns the slot of a user's reaction to a video: the first byte of
//
//	SHA-256(video || 0x00 || user)
//
// Pass the user id in the escaped form that the database stores: for example, "a!2Fb" for the user "a/b". The slot
// can then be recomputed from a database row. An id that needs no escaping is stored unchanged.
//
// The formula must never change, because the database stores reactions by slot. The zero byte keeps ("ab", "c")
// and ("a", "bc") apart, because no valid id contains a zero byte. To compute a slot in a shell, run
//
//	printf '%s\0%s' "$video" "$user" | sha256sum | cut -c1-2
//
// In PostgreSQL, select
//
//	get_byte(sha256(convert_to(video, 'UTF8') || '\x00'::bytea || convert_to("user", 'UTF8')), 0)
func SlotOf(video, user string) Slot {
	key := make([]byte, 0, maxKey)
	key = append(key, video...)
	key = append(key, 0)
	key = append(key, user...)

	sum := sha256.Sum256(key)
	return Slot(sum[0])
}
