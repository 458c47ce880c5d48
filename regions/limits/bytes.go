package limits

import "likewise/storage"

// quotaDays is the number of days for which a client can save up its daily quota of bytes. So a client can store at most
// quotaDays+1 daily quotas in 24 hours. The large bucket admits a school's busy day, and the slow refill bounds a long attack.
const quotaDays = 4

// StoredBytes estimates how much a write adds to PostgreSQL's tables and indexes. used names the parts that the write stores.
//
// Each like or dislike pays for a reaction row, a counter shard and two changes. The second change is the later undo, which
// no limit may refuse. A write pays even for a shard that exists, so the price reveals nothing about other users.
func StoredBytes(set storage.Set, used storage.Usage) int {
	ids := len(set.Video) + len(set.User)

	// An id is stored once in each row. An index entry takes up to twice the id's length, because index pages can be half empty.
	total := 0
	if used.Reaction {
		total += 550 + 8*ids + 3*len(set.Video)
	}
	if used.Key {
		total += 200 + 3*(ids+len(set.IdempotencyKey))
	}

	return total
}
