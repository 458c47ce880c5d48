package schema

import (
	"fmt"
	"slices"
	"strings"

	"likewise/storage/sqldb"
)

// Survival is a CockroachDB survival goal: the failure that a database survives without loss.
type Survival string

// The survival goals. With SurviveRegion a commit waits for a second region, about 60 to 200
// ms. With SurviveZone a commit takes 2 ms.
const (
	SurviveZone   Survival = "zone"
	SurviveRegion Survival = "region"
)

// minSurvivalRegions is the number of regions needed to survive the loss of one region.
const minSurvivalRegions = 3

func (s Survival) orDefault(regions int) Survival {
	switch {
	case s != "":
		return s
	case regions >= minSurvivalRegions:
		return SurviveRegion
	default:
		return SurviveZone
	}
}

// Check returns a GoalError if the goal is unknown or needs more regions.
func (s Survival) Check(regions int) error {
	switch {
	case s != SurviveZone && s != SurviveRegion:
		return &GoalError{fmt.Sprintf("want %s or %s, have %q", SurviveZone, SurviveRegion, string(s))}
	case s == SurviveRegion && regions < minSurvivalRegions:
		return &GoalError{fmt.Sprintf("a database survives the loss of a region with %d regions or more, and this one has %d",
			minSurvivalRegions, regions)}
	default:
		return nil
	}
}

// GoalError means that the requested CockroachDB survival goal is unknown, or needs more regions than
// the database has.
type GoalError struct{ reason string }

func (e *GoalError) Error() string { return "survival goal: " + e.reason }

// RegionsError means that the cluster has no nodes in some requested regions.
type RegionsError struct {
	// Missing lists the requested regions without nodes. Have lists the cluster's regions.
	Missing, Have []string
}

func (e *RegionsError) Error() string {
	have := "no region at all"
	if len(e.Have) > 0 {
		have = "only " + strings.Join(e.Have, ", ")
	}

	return fmt.Sprintf("no node of the cluster is in %s: SHOW REGIONS FROM CLUSTER lists %s; "+
		"start nodes there with --locality=region=%s, or name regions that it lists",
		strings.Join(e.Missing, ", "), have, e.Missing[0])
}

// SurvivalError means that the database exists with a different survival goal than the
// migration requested.
type SurvivalError struct{ Have Survival }

func (e *SurvivalError) Error() string {
	return fmt.Sprintf("the database already exists, and survives the loss of a %s", e.Have)
}

// regionSteps returns the SQL steps that add missing regions to a CockroachDB database, and set which
// failure it survives. Regions come first, because surviving the loss of a region needs three regions.
func (l Layout) regionSteps(want []string, survive Survival) ([]Step, error) {
	missing := without(want, l.Regions)
	if absent := without(missing, l.Cluster); len(absent) > 0 {
		return nil, &RegionsError{Missing: absent, Have: l.Cluster}
	}

	var steps []Step
	if l.Primary == "" && len(want) > 0 {
		steps = append(steps, setPrimary(l.Database, want[0]))
		missing = without(missing, want[:1])
	}
	for _, region := range missing {
		steps = append(steps, addRegion(l.Database, region))
	}

	if survive != l.Survive && (survive == SurviveRegion || l.Survive != "") {
		steps = append(steps, setSurvival(l.Database, survive))
	}
	return steps, nil
}

// without returns the elements of list that are not in excluded.
func without(list, excluded []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(element string) bool { return slices.Contains(excluded, element) })
}

// newDatabase returns the steps that create a multi-region database. The steps also set the
// regions and survival goal of an existing database.
func newDatabase(name string, regions []string, survive Survival) []Step {
	text := fmt.Sprintf("CREATE DATABASE IF NOT EXISTS %s PRIMARY REGION %s", identifier(name), identifier(regions[0]))
	if more := regions[1:]; len(more) > 0 {
		text += " REGIONS " + strings.Join(sqldb.Column(more, identifier), ", ")
	}

	steps := []Step{
		{
			Purpose: "Creates the database. The first region is the primary region, whose zones hold the global tables.",
			SQL:     text + " SURVIVE " + survive.keyword() + " FAILURE",
		},
		setPrimary(name, regions[0]),
	}
	for _, region := range regions[1:] {
		steps = append(steps, addRegion(name, region))
	}

	return append(steps, setSurvival(name, survive),
		Step{Purpose: "Selects the database for the following statements.", SQL: "SET database = " + identifier(name)})
}

func (s Survival) keyword() string { return strings.ToUpper(string(s)) }

func setPrimary(database, region string) Step {
	return Step{
		Purpose: "Sets the primary region of a database that was created without regions.",
		SQL:     fmt.Sprintf("ALTER DATABASE %s SET PRIMARY REGION %s", identifier(database), identifier(region)),
	}
}

func addRegion(database, region string) Step {
	return Step{
		Purpose: "Replicates every table to " + region + ".",
		SQL:     fmt.Sprintf("ALTER DATABASE %s ADD REGION IF NOT EXISTS %s", identifier(database), identifier(region)),
	}
}

func setSurvival(database string, goal Survival) Step {
	return Step{
		Purpose: "Makes the database survive the loss of a " + string(goal) + ".",
		SQL:     fmt.Sprintf("ALTER DATABASE %s SURVIVE %s FAILURE", identifier(database), goal.keyword()),
	}
}

// disableSchemaLock returns a statement that stops CockroachDB from creating this connection's tables
// with schema_locked. That lock would reject the ALTER TABLE that later moves rows to other regions. The
// statement does nothing on versions that lack the setting.
func disableSchemaLock() Step {
	return Step{
		Purpose: "Keeps the locality of new tables changeable.",
		SQL:     "SELECT set_config(name, 'off', false) FROM pg_catalog.pg_settings WHERE name = 'create_table_with_schema_locked'",
	}
}
