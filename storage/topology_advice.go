package storage

import (
	"fmt"
	"strings"
)

// AdviseServing returns notes for the operator about regions that start or stop serving slots.
func AdviseServing(before, after SlotRegions) (notes []string) {
	old, serving := before.Regions(), after.Regions()
	if fresh := without(serving, old); len(fresh) > 0 {
		notes = append(notes, fmt.Sprintf("Run nodes in %s once the new epoch is active. Until they are up, the next region serves their slots.", strings.Join(fresh, ", ")))
	}
	if gone := without(old, serving); len(gone) > 0 {
		notes = append(notes, fmt.Sprintf("Nodes in %s serve no slot once the new epoch is active. They keep running, can restart, and forward writes to the serving regions. Stop them when no client calls them any more.", strings.Join(gone, ", ")))
	}
	return notes
}
