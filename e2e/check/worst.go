package check

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"likewise/deploy/local/workload"
)

// worst collects what is wrong about answers, and keeps of each node's answers
// for one video the worst of a kind: where something is broken, all are wrong.
type worst struct{ found map[worstKey]*finding }

type worstKey struct {
	rule  Rule
	video string
	door  string
}

type finding struct {
	what string
	by   int64
	more int
}

// add reports that a rule was broken, by so much. The format begins with the
// answer.
func (w *worst) add(rule Rule, a workload.CountRead, by int64, format string, args ...any) {
	if w.found == nil {
		w.found = map[worstKey]*finding{}
	}
	key := worstKey{rule, string(a.Video), a.Node}
	f, known := w.found[key]
	switch {
	case !known:
		w.found[key] = &finding{what: fmt.Sprintf(format, args...), by: by}
	case by > f.by:
		f.what, f.by = fmt.Sprintf(format, args...), by
		f.more++
	default:
		f.more++
	}
}

func compareWorst(a, b worstKey) int {
	return cmp.Or(cmp.Compare(a.video, b.video), cmp.Compare(a.rule, b.rule), cmp.Compare(a.door, b.door))
}

// violations returns them, those of one video together.
func (w *worst) violations() []Violation {
	var violations []Violation
	for _, key := range slices.SortedFunc(maps.Keys(w.found), compareWorst) {
		f := w.found[key]
		what := f.what
		if f.more > 0 {
			what += fmt.Sprintf("; and %d more like it", f.more)
		}
		violations = append(violations, Violation{Rule: key.rule, Subject: key.video, Detail: what})
	}
	return violations
}
