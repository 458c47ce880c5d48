package cli

import (
	"errors"
	"strconv"
	"strings"

	"likewise/storage"
)

// ParseSlots parses one slot, such as "7", or a range that includes both ends, such as "0-127".
func ParseSlots(text string) (first, last int, ok bool) {
	from, to, isRange := strings.Cut(text, "-")
	if !isRange {
		to = from
	}

	first, firstErr := strconv.Atoi(from)
	last, lastErr := strconv.Atoi(to)

	return first, last, errors.Join(firstErr, lastErr) == nil && first >= 0 && first <= last && last < storage.Slots
}
