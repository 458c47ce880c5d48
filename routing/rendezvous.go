package routing

import (
	"cmp"
	"slices"
)

// weight returns the rendezvous (highest random weight) score of a name for a slot. All nodes compute
// the same scores, so they choose the same home node without coordination.
//
// The score is the 64-bit FNV-1a hash of the name, mixed with the slot by SplitMix64. Never change this formula:
// during a rolling upgrade, old and new releases must choose the same home nodes.
func weight(name string, s Slot) uint64 {
	h := uint64(14695981039346656037)
	for i := range len(name) {
		h = (h ^ uint64(name[i])) * 1099511628211
	}

	h += (uint64(s) + 1) * 0x9e3779b97f4a7c15
	h = (h ^ h>>30) * 0xbf58476d1ce4e5b9
	h = (h ^ h>>27) * 0x94d049bb133111eb
	return h ^ h>>31
}

// byWeight returns a copy of items, sorted by descending weight for the slot and then by name.
func byWeight[T any](items []T, s Slot, name func(T) string) []T {
	return slices.SortedFunc(slices.Values(items), func(a, b T) int {
		x := name(a)
		y := name(b)
		return cmp.Or(cmp.Compare(weight(y, s), weight(x, s)), cmp.Compare(x, y))
	})
}

func regionsByWeight(regions []Region, s Slot) []Region {
	return byWeight(regions, s, func(r Region) string { return string(r) })
}

func nodesByWeight(nodes []Node, s Slot) []Node {
	return byWeight(nodes, s, func(n Node) string { return n.Name })
}
