package storage

import (
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"
)

// Text is one statement that a process can send to its database.
type Text struct {
	// Kind says when it is sent, and Name which it is. A text that differs between
	// regions stands once for each, with its Region.
	Kind   TextKind `json:"kind"`
	Name   string   `json:"name"`
	Region string   `json:"region,omitempty"`
	// Purpose is one sentence or more.
	Purpose string `json:"purpose"`
	// Regions says which regions the statement touches.
	Regions string `json:"regions"`
	// Indexes are those that it looks up in; Whole are tables that it reads as a
	// whole.
	Indexes []string `json:"indexes,omitempty"`
	Whole   []string `json:"whole,omitempty"`
	// Parameters are the types of $1, $2 and so on.
	Parameters []string `json:"parameters,omitempty"`
	// SQL is on one line, without a semicolon.
	SQL string `json:"sql"`
}

// TextKind says when a statement is sent.
type TextKind string

// The kinds, in the order of an inventory.
const (
	KindOperator    TextKind = "operator"    // by hand, with rights that Likewise does not ask for
	KindSchema      TextKind = "schema"      // by migrate
	KindPlan        TextKind = "plan"        // by topology apply
	KindSession     TextKind = "session"     // the settings of a connection
	KindStart       TextKind = "start"       // when a process starts, and when it looks around again
	KindTransaction TextKind = "transaction" // around others
	KindWrite       TextKind = "write"       // in the transaction of a Set
	KindVideo       TextKind = "video"       // in the transaction of a video's state
	KindRead        TextKind = "read"        // strongly, on the writer's side
	KindPulse       TextKind = "pulse"       // by each node, all the time, on the primary
	KindFollower    TextKind = "follower"    // of the recent past, in the same region
	KindBackground  TextKind = "background"  // by the packages below storage, through Tx
	KindCheck       TextKind = "check"       // for people who compare
	KindChecklist   TextKind = "checklist"   // by Checklist, which also explains others
)

// sampleRung stands for the timestamps of the ladder.
const sampleRung = "'2026-11-30 10:15:07+00:00'"

// kindOf says when a statement of sql/ is sent; "" is one that nobody thought of.
func kindOf(name statement) TextKind {
	if job, _, _ := strings.Cut(string(name), "_"); slices.Contains([]string{"projection", "reconcile", "cleanup", "retention", "lists", "erasure", "transfer"}, job) {
		return KindBackground
	}
	switch name {
	case lockHeads, findFreeHeads, touchHeads, advanceHeads, readIdempotency, readVideos, readReactions, insertReactions, updateReactions, insertChanges,
		lockCounterShards, subtractCounterShards, addCounterShards, insertIdempotency, readAttempts:
		return KindWrite
	case insertVideo, lockVideo, updateVideo:
		return KindVideo
	case readReaction, readOwnReactions, readOwnCounterShards, readReplyCounts, readWithCounts, readCounterShards, readManyCounterShards, checkPrimary, checkPrimaryFallback:
		return KindRead
	case recount, listVideos:
		return KindCheck
	case readRoles, readVersion, readColumns, findInstallation, readIndex, dropIndex, limitStep:
		return KindSchema
	case readTopology, readPlacement, readKnownRegions, nextIncarnation, missingRights:
		return KindStart
	case beatHeartbeat:
		return KindPulse
	case followCounterShards, followManyCounterShards, followStandby:
		return KindFollower
	case readMoves, readClusterRegions, readDatabaseRegions, readSurvivalGoal, readLocalities, readRegionColumns, readSchemaChanges:
		return KindPlan
	default:
		return ""
	}
}

// variety is all that statements can look like beside their files: the regions
// that they name by a column, and what stands for a rung of the ladder.
type variety struct {
	dialect *dialect
	regions []string
	column  string
	rung    string
}

// texts are the statements of sql/.
func (v variety) texts() ([]Text, error) {
	files, err := fs.Glob(sqlFiles, "sql/*.sql")
	if err != nil {
		return nil, fmt.Errorf("list statements: %w", err)
	}
	var all []Text
	for _, file := range files { // fs.Glob sorts
		name, ours := v.dialect.owns(strings.TrimSuffix(strings.TrimPrefix(file, "sql/"), ".sql"))
		if !ours {
			continue
		}
		texts, err := v.of(file, statement(name))
		if err != nil {
			return nil, err
		}
		all = append(all, texts...)
	}
	return all, nil
}

// of are the texts of one file: without a region, one for each region if they
// differ, and one of the ladder if it reads the past.
func (v variety) of(file string, name statement) ([]Text, error) {
	raw, err := fs.ReadFile(sqlFiles, file)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", file, err)
	}
	text, err := parseHeader(string(raw))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	text.Kind, text.Name = kindOf(name), string(name)
	var texts []Text
	for _, s := range v.scopes() {
		rendered, err := s.render(sqlFiles, file)
		if err != nil {
			return nil, err
		}
		text.SQL, text.Region = oneLine(rendered), s.region
		text.Parameters = parameters(text.SQL)
		if !slices.ContainsFunc(texts, func(t Text) bool { return t.SQL == text.SQL }) {
			texts = append(texts, text)
		}
	}
	return texts, nil
}

func (v variety) scopes() []scope {
	d := v.dialect
	scopes := []scope{{dialect: d, at: d.followAt}}
	for _, region := range v.regions {
		scopes = append(scopes, scope{dialect: d, at: d.followAt, column: v.column, region: region})
	}
	return append(scopes, scope{dialect: d, at: v.rung})
}

// parseHeader reads what a file says of its statement: lines of its purpose,
// then one of indexes or of tables that are read as a whole, then its regions.
func parseHeader(raw string) (Text, error) {
	var t Text
	var purpose []string
	for line := range strings.Lines(raw) {
		words, ok := strings.CutPrefix(strings.TrimSpace(line), "-- ")
		if !ok {
			break
		}
		if list, is := strings.CutPrefix(words, "Index: "); is {
			t.Indexes = listed(list)
		} else if list, is := strings.CutPrefix(words, "Reads all of "); is {
			t.Whole = listed(list)
		} else if regions, is := strings.CutPrefix(words, "Regions: "); is {
			t.Regions = strings.TrimSuffix(regions, ".")
		} else {
			purpose = append(purpose, words)
		}
	}
	t.Purpose = strings.Join(purpose, " ")
	if t.Purpose == "" || t.Regions == "" || t.Indexes == nil && t.Whole == nil {
		return Text{}, fmt.Errorf("its comment must say a purpose, an index and regions, as %q, %q, %q", "-- …", "-- Index: t_pkey.", "-- Regions: the slot's.")
	}
	return t, nil
}

// listed reads "a, b: because." as a and b.
func listed(list string) []string {
	list, _, _ = strings.Cut(list, ":")
	return strings.Split(strings.TrimSuffix(list, "."), ", ")
}

// parameters returns the types of $1, $2 and so on, by their casts.
func parameters(sql string) []string {
	var types []string
	for _, found := range castParameter().FindAllStringSubmatch(sql, -1) {
		var n int
		if _, err := fmt.Sscan(found[1], &n); err != nil || n < 1 {
			continue
		}
		for len(types) < n {
			types = append(types, "")
		}
		types[n-1] = found[2]
	}
	return types
}

// castParameter finds $1::INT8[] and the like.
func castParameter() *regexp.Regexp {
	return regexp.MustCompile(`\$([0-9]+)::([A-Z0-9]+(?:\[\])?)`)
}
