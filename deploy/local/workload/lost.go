package workload

import (
	"fmt"
	"slices"

	"likewise/storage"
)

// Lost detects lost writes. It compares each key's final state with the results of the operations in ops, and returns
// one message for each key where they contradict each other. The parameter final holds the final states. Get them
// from [History.ReadBack], once no delayed write can take effect any more.
//
// Normally a key's final reaction and version must equal the acknowledged result with the highest version. A Set with
// an unknown outcome, such as a timeout, may have taken effect without an acknowledgement. So Lost also accepts a
// higher final version if such Sets can explain it.
func Lost(ops, final []Op) []string {
	opsOf := map[Key][]Op{}
	finalOf := map[Key]Result{}
	for _, op := range ops {
		opsOf[op.Key] = append(opsOf[op.Key], op)
	}
	for _, get := range final {
		finalOf[get.Key] = get.Result
	}

	var lost []string
	for _, key := range Keys(ops) {
		problem := "the final read is missing"
		if result, ok := finalOf[key]; ok {
			problem = contradiction(opsOf[key], result)
		}
		if problem != "" {
			lost = append(lost, fmt.Sprintf("video %s, user %s: %s", key.Video, key.User, problem))
		}
	}
	return lost
}

// contradiction describes why one key's operations cannot lead to the final result. It returns "" if they can.
func contradiction(ops []Op, final Result) string {
	var newest Result
	var unknown []storage.Reaction // the desired reactions of the Sets with an unknown outcome
	reactionAt := map[int64]storage.Reaction{}
	for _, op := range ops {
		switch version := op.Result.Version; {
		case op.Outcome == Unknown && op.Kind == Set:
			unknown = append(unknown, op.Desired)
		case op.Outcome == OK:
			if earlier, ok := reactionAt[version]; ok && earlier != op.Result.Reaction {
				return fmt.Sprintf("version %d was acknowledged with two different reactions", version)
			}
			reactionAt[version] = op.Result.Reaction
			if version >= newest.Version {
				newest = op.Result
			}
		}
	}

	// The final version may exceed the highest acknowledged version, because Sets with an unknown outcome may have
	// taken effect. Each such Set adds at most 1 to the version. If the highest acknowledged version is 0, there is no
	// such limit, because a reaction's first version can be any positive number.
	switch ahead := final.Version - newest.Version; {
	case ahead == 0 && final.Reaction == newest.Reaction:
		return ""
	case ahead > 0 && slices.Contains(unknown, final.Reaction) && (newest.Version == 0 || ahead <= int64(len(unknown))):
		return ""
	default:
		return fmt.Sprintf("the final state is %s, but the newest acknowledged state is %s", final.state(), newest.state())
	}
}
