package plan

import "time"

// Bytes of one row, with its part of the indexes and of what pages leave free.
// TestRowSizes holds those of PostgreSQL to the real schema; dead rows that
// vacuum has not reached yet come on top. Those of CockroachDB are its encoding
// before compression, on paper, of one copy.
type rowSizes struct{ reaction, change, key, shard float64 }

// PostgreSQL's storage: pages, and what each row and index entry needs beside
// its columns.
const (
	page        = 8192 - 24.0
	rowHead     = 24 + 4.0 // header and line pointer
	entryHead   = 8 + 4.0  // the same of an index
	randomFill  = 0.69     // of a B-tree's pages after inserts in random order: ln 2
	growingFill = 0.9      // where entries come in order: the B-tree's fill factor
	onPage      = 8192 / page
)

// CockroachDB's encoding.
const (
	keyHead   = 2 + 2 + 2 + 2.0 // table and index, region, slot, family
	textInKey = 3.0             // beside the text: its tag and its end
	mvcc      = 13.0            // the version's time
	valueHead = 5 + 1.0         // checksum and kind
)

func sizesOf(in Inputs) rowSizes {
	if in.Database == Cockroach {
		return cockroachRow(in)
	}
	return postgresRow(in)
}

func postgresRow(in Inputs) rowSizes {
	v, u, k := text(in.VideoID), text(in.UserID), text(in.Key)
	const int8s, int2, uuid, hash = 8.0, 2.0, 16.0, 1 + 32.0
	return rowSizes{
		reaction: reactionHeap(in) + index(int8s+v+u, randomFill) + index(aligned(u)+int8s+v, randomFill),
		// the bitmap that marks cause as NULL; slot, offset, ids, previous, next; version, counter_slot; attempt, then the time.
		change: heap(int8s+aligned(2*int8s+v+u+2*int2)+aligned(2*int8s+uuid)+int8s) + index(2*int8s, growingFill),
		// slot, ids, key, hash, previous, reaction; version, changed; expires_at.
		key: heap(aligned(int8s+v+u+k+hash+2*int2)+aligned(int8s+1)+int8s) + index(int8s+v+u+k, randomFill) + index(2*int8s, growingFill),
		// video; counter_slot, likes, dislikes, rev, updated_at.
		shard: heap(aligned(v)+5*int8s) + index(aligned(v)+int8s, randomFill),
	}
}

// reactionHeap is a reaction without its index: slot, ids, reaction; version,
// counter_slot, updated_at.
func reactionHeap(in Inputs) float64 {
	return heap(aligned(8+text(in.VideoID)+text(in.UserID)+2) + 3*8)
}

// largestTable is what PostgreSQL can number the pages of, in bytes.
const largestTable = 8192 << 32

// text is a short text: one byte for its length, or four from 127 bytes on.
func text(n int) float64 {
	if n > 126 {
		return float64(n) + 4
	}
	return float64(n) + 1
}

// aligned is the next multiple of 8.
func aligned(n float64) float64 { return float64((int(n) + 7) / 8 * 8) }

func heap(data float64) float64 { return (rowHead + aligned(data)) * onPage }

func index(data, fill float64) float64 { return (entryHead + aligned(data)) * onPage / fill }

func cockroachRow(in Inputs) rowSizes {
	v, u, k := float64(in.VideoID), float64(in.UserID), float64(in.Key)
	const (
		number   = 2.0 // with its tag
		offset   = 6.0
		uuid     = 17.0
		hash     = 34.0
		moment   = 11.0
		inValue  = mvcc + valueHead
		inKey    = keyHead + inValue
		texts    = 2 * textInKey
		valueTag = 2.0
	)
	return rowSizes{
		reaction: 2*(inKey+texts+v+u+moment) + number + offset + 2*number, // with the index by user
		change:   inKey + offset + 2*valueTag + v + u + 2*number + offset + 2*number + uuid + moment,
		key:      inKey + texts + textInKey + v + u + k + hash + 2*number + offset + number + moment,
		shard:    inKey + textInKey + v + number + 3*offset + moment,
	}
}

// kept is how many days rows live that are kept for so long, at most as long as
// there is a service.
func kept(lifetime time.Duration, years float64) float64 {
	return min(lifetime.Hours()/24, years*daysPerYear)
}
