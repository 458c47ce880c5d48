package check

import (
	"cmp"
	"hash/maphash"
	"slices"

	"likewise/deploy/local/workload"
	"likewise/storage"
)

// version is a row's version in the model. The database derives a new row's version from its clock, which the
// model cannot predict. So the model represents a new row's version by a variable, a placeholder for an unknown
// number. The variable gets its value when an operation returns the row's version.
type version struct {
	variable int   // identifies the unknown first version of the row; 0 if the version is known
	n        int64 // the version if it is known, and otherwise the number to add to the variable
}

func (v version) isKnown() bool { return v.variable == 0 }

// request holds the arguments of a Set. A retry with the same idempotency key must repeat these arguments.
type request struct {
	desired     storage.Reaction
	conditional bool
	expected    int64
}

func requestOf(op workload.Op) request {
	r := request{desired: op.Desired}
	if op.Expected != nil {
		r.conditional = true
		r.expected = *op.Expected
	}
	return r
}

// idempotencyRecord is the request and the result that the service stores under an idempotency key.
type idempotencyRecord struct {
	key string
	request
	previous storage.Reaction
	version  version
	changed  bool
}

// register is the model's state of one (video, user). A register is immutable.
// A method that returns []register returns every possible next state, and nil if the step is impossible.
type register struct {
	reaction      storage.Reaction
	version       version             // zero if the key has neither a row nor a tombstone
	maxVersion    int64               // the highest known version that the key has had
	variables     int                 // the number of version variables created so far
	records       []idempotencyRecord // sorted by key
	videoDisabled bool

	// The remaining fields are not part of the service's state. They let the search for a linearization skip orders of
	// operations that cannot succeed; see prune.go.
	observers      int    // linearized operations that returned the current version
	requiredEvents int    // linearized events, not counting optional Sets
	optionalSets   [3]int // unconditional optional Sets that took effect, by requested reaction
}

func (r register) hasRow() bool { return r.version != version{} }

func (r register) equal(s register) bool {
	return r.reaction == s.reaction && r.version == s.version && r.maxVersion == s.maxVersion && r.variables == s.variables &&
		r.observers == s.observers && r.videoDisabled == s.videoDisabled && r.requiredEvents == s.requiredEvents &&
		r.optionalSets == s.optionalSets && slices.Equal(r.records, s.records)
}

func (r register) hash(seed maphash.Seed) uint64 {
	type summary struct {
		reaction           storage.Reaction
		version            version
		maxVersion         int64
		records, observers int
		videoDisabled      bool
	}
	return maphash.Comparable(seed, summary{r.reaction, r.version, r.maxVersion, len(r.records), r.observers, r.videoDisabled})
}

// observe checks a state of the model against the reaction and the version that an operation returned. If they agree,
// it returns a list that holds only that state. Otherwise it returns nil.
func (r register) observe(result workload.Result) []register {
	switch {
	case r.reaction != result.Reaction, r.hasRow() != (result.Version > 0):
		return nil
	case result.Version == 0:
		return []register{r}
	default:
		return r.unify(r.version, result.Version)
	}
}

// unify compares the model's version v with an actual version number from the history. If the two cannot be equal, it
// returns nil. Otherwise it returns a list of one state. If v was a placeholder for an unknown number, that state has
// the actual number in place of the placeholder.
func (r register) unify(v version, actual int64) []register {
	if v.isKnown() {
		if v.n != actual {
			return nil
		}
		return []register{r}
	}

	first := actual - v.n
	if first < 1 || v.variable == r.version.variable && first <= r.maxVersion {
		return nil // a new row's version must exceed every earlier version of the key
	}
	return []register{r.bind(v.variable, first)}
}

// bind replaces a placeholder for an unknown version number (see [version]) with the actual number, in the row and in
// all idempotency records. The parameter [variable] identifies the placeholder.
func (r register) bind(variable int, value int64) register {
	if r.version.variable == variable {
		r.version = version{n: r.version.n + value}
		r.maxVersion = max(r.maxVersion, r.version.n)
	}

	r.records = slices.Clone(r.records)
	for i, record := range r.records {
		if record.version.variable == variable {
			r.records[i].version = version{n: record.version.n + value}
		}
	}
	return r
}

// checkCondition evaluates the expected version of a conditional Set. It returns the possible states if the condition
// holds, and the possible states if the condition fails. Both lists can be non-empty, because the model may not know
// the row's version yet. An expected version of 0 holds if the user has no reaction.
func (r register) checkCondition(expected *int64) (match, mismatch []register) {
	switch {
	case expected == nil, *expected == 0 && r.reaction == storage.None:
		return []register{r}, nil
	case *expected == 0, !r.hasRow():
		return nil, []register{r}
	}

	match = r.unify(r.version, *expected)
	if len(match) == 0 || !r.version.isKnown() {
		mismatch = []register{r}
	}
	return match, mismatch
}

// updateRow changes the reaction of an existing row, and increments the version.
func (r register) updateRow(desired storage.Reaction) register {
	r.reaction = desired
	r.observers = 0

	r.version.n++
	if r.version.isKnown() {
		r.maxVersion = r.version.n
	}
	return r
}

// insertRow creates the key's row. The model cannot predict which version the database gives a new row, so it uses a
// new placeholder for the version (see [version]).
func (r register) insertRow(desired storage.Reaction) register {
	r.reaction = desired
	r.observers = 0

	r.variables++
	r.version = version{variable: r.variables}
	return r
}

func (r register) findRecord(key string) (idempotencyRecord, bool) {
	i, ok := slices.BinarySearchFunc(r.records, key, compareRecordKey)
	if !ok {
		return idempotencyRecord{}, false
	}
	return r.records[i], true
}

func (r register) withRecord(record idempotencyRecord) register {
	i, _ := slices.BinarySearchFunc(r.records, record.key, compareRecordKey)
	r.records = slices.Insert(slices.Clone(r.records), i, record)
	return r
}

func compareRecordKey(record idempotencyRecord, key string) int { return cmp.Compare(record.key, key) }
