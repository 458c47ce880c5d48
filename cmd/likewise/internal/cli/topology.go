package cli

import (
	"cmp"
	"context"

	"likewise/routing"
	"likewise/storage"
	"likewise/storage/schema"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

// ReadTopology reads the database's topology, and converts it to the type of package routing.
func ReadTopology(ctx context.Context, store *sqlstore.Store) (routing.Topology, error) {
	stored, err := store.Schema.Topology(ctx)
	if err != nil {
		return routing.Topology{}, err
	}

	var homes [routing.Slots]routing.Region
	for slot, region := range stored.Regions {
		homes[slot] = routing.Region(region)
	}

	topology, err := routing.NewTopology(stored.Epoch, homes)
	topology.Primary = routing.Primary{Identity: stored.Identity, Server: stored.Server}
	return topology.From(stored.Origin), err
}

// SlotOf returns the slot of a user's reaction to a video, in the type of package storage.
func SlotOf[User ~string](video storage.VideoID, user User) storage.Slot {
	return storage.Slot(routing.SlotOf(string(video), string(user)))
}

// LowestSlot returns the lowest slot that has the same home region as slot.
func LowestSlot(topology routing.Topology, slot storage.Slot) storage.Slot {
	lowest, _ := topology.LowestSlot(topology.Home(routing.Slot(slot))) //nolint:gosec // 0 to 255
	return storage.Slot(lowest)
}

// ContiguousRegions checks the value of --regions, and gives each region an equal range of slots.
func ContiguousRegions(names []string) (homes storage.SlotRegions, _ error) {
	regions, err := ParseRegions(names)
	if err != nil {
		return homes, err
	}

	for slot, region := range routing.Contiguous(regions) {
		homes[slot] = string(region)
	}

	return homes, nil
}

// DefaultHomes adapts the result of ContiguousRegions to a database. On PostgreSQL the first region serves all slots,
// because a transaction is slow far from the primary.
func DefaultHomes(homes storage.SlotRegions, dialect sqldb.Dialect) storage.SlotRegions {
	if dialect == sqldb.PostgreSQL {
		return schema.Rebalance(homes, homes[:1])
	}
	return homes
}

// CheckSurvive checks the value of --survive against --db and the number of regions. goal and db may be empty.
func CheckSurvive(goal, db string, regions int) error {
	switch {
	case goal != "" && db == string(sqldb.PostgreSQL):
		return WrapFlag("survive", schema.ErrSinglePrimary)
	case goal == string(schema.SurviveRegion) && regions < 3:
		return FlagErrorf("survive", "a database needs three regions to survive the loss of one: add to --regions, or choose zone")
	default:
		return nil
	}
}

// DatabaseName returns the name of the database in a valid URL, or "likewise" if the URL is empty or names none.
func DatabaseName(url string) string {
	if url == "" {
		return "likewise"
	}

	address, _ := sqldb.ParseAddress(url)
	return cmp.Or(address.Database, "likewise")
}
