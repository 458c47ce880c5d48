package routing

import (
	"errors"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"
)

// Region is the name of a region, as the database spells it: 1 to 63 of the characters a–z A–Z 0–9 - _ .
type Region string

// maxNameLength limits the name of a region or a node, in bytes. It is the limit of a DNS label.
const maxNameLength = 63

// Validate returns an error if r is not a valid region name.
func (r Region) Validate() error { return validateName("region", string(r)) }

// Topology assigns a home region to each slot. It is a small immutable value, so copy it freely.
// Create it with [NewTopology]. The zero Topology has epoch 0 and no regions.
type Topology struct {
	// Epoch increases by one each time the database's topology changes. A restore of
	// the database can lower it.
	Epoch int64
	// Primary is the database from which this value was read. The hash does not cover it.
	Primary Primary

	homes *[Slots]Region // never written after NewTopology
	hash  uint64         // see Hash
}

// Primary describes a database that accepts writes.
type Primary struct {
	// Identity differs between a database and its copy. It also changes at each restart, failover and restore.
	Identity string
	// Server is the database's address, for operators. Nodes may reach one database at different addresses.
	Server string
}

// NewTopology returns the topology with the given epoch, in which regions[slot] is the slot's home region.
// The epoch must be at least 1. The error names every slot with an invalid region.
func NewTopology(epoch int64, regions [Slots]Region) (Topology, error) {
	var errs []error
	if epoch < 1 {
		errs = append(errs, fmt.Errorf("epoch is %d: must be 1 or more", epoch))
	}

	for slot := 0; slot < Slots; {
		end := runEnd(&regions, slot)
		if err := regions[slot].Validate(); err != nil {
			errs = append(errs, fmt.Errorf("slots %d to %d: %w", slot, end-1, err))
		}
		slot = end
	}

	if err := errors.Join(errs...); err != nil {
		return Topology{}, fmt.Errorf("invalid topology: %w", err)
	}

	t := Topology{Epoch: epoch, homes: &regions}
	return t.From(""), nil
}

// From returns a copy of t whose hash also covers origin, the identifier of the database that t was read from.
// Nodes compare these hashes to detect that they were configured with different databases by mistake.
func (t Topology) From(origin string) Topology {
	h := fnv.New64a()
	fmt.Fprintf(h, "%d %q", t.Epoch, origin)
	for s := range Slots {
		fmt.Fprintf(h, " %q", t.Home(Slot(s)))
	}

	t.hash = max(h.Sum64(), 1) // 0 is the hash of the zero Topology
	return t
}

// Hash returns a hash of the epoch, the home regions and the database identifier that was passed to
// [Topology.From]. Only the zero Topology has the hash 0.
func (t Topology) Hash() uint64 { return t.hash }

// runEnd returns the end (exclusive) of the run of consecutive slots that begins at the slot start and has one
// region.
func runEnd(regions *[Slots]Region, start int) int {
	end := start + 1
	for end < Slots && regions[end] == regions[start] {
		end++
	}
	return end
}

// Contiguous gives each region one range of slots, in the given order. Region i of n starts at slot i·256/n,
// rounded down, so the sizes of the ranges differ by at most one slot. If the list of regions is empty, the result
// contains only empty names, which NewTopology rejects.
func Contiguous(regions []Region) [Slots]Region {
	var homes [Slots]Region
	for i, region := range regions {
		for slot := i * Slots / len(regions); slot < (i+1)*Slots/len(regions); slot++ {
			homes[slot] = region
		}
	}
	return homes
}

// Home returns the slot's home region. It is empty only in the zero Topology.
func (t Topology) Home(s Slot) Region {
	if t.homes == nil {
		return ""
	}
	return t.homes[s]
}

// Regions returns every region that is the home of a slot, sorted by name.
func (t Topology) Regions() []Region {
	if t.homes == nil {
		return nil
	}

	regions := slices.Clone(t.homes[:])
	slices.Sort(regions)
	return slices.Compact(regions)
}

// LowestSlot returns the first slot whose home region is r, or false if r has no slots.
func (t Topology) LowestSlot(r Region) (Slot, bool) {
	if t.homes == nil {
		return 0, false
	}

	i := slices.Index(t.homes[:], r)
	return Slot(max(i, 0)), i >= 0 //nolint:gosec // an index of 256 slots
}

// validateName checks the name of a region or a node. Names appear in SQL, metrics and addresses,
// so they may contain only a few kinds of characters. field begins the error message.
func validateName(field, name string) error {
	invalid := func(c rune) bool {
		return (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && !strings.ContainsRune("-_.", c)
	}

	if name == "" || len(name) > maxNameLength || strings.ContainsFunc(name, invalid) {
		return fmt.Errorf("%s %q: must be 1 to %d of the characters a-z A-Z 0-9 - _ .", field, name, maxNameLength)
	}
	return nil
}
