package check

import (
	"likewise/deploy/local/workload"
)

// repeatedKeys returns the idempotency keys that more than one Set of a key's
// history carried. One that was used once is as good as none.
func repeatedKeys(ops []workload.Op) map[string]bool {
	uses := map[string]int{}
	for _, op := range ops {
		if op.Kind == workload.Set && op.IdempotencyKey != "" {
			uses[op.IdempotencyKey]++
		}
	}
	repeated := map[string]bool{}
	for key, n := range uses {
		if n > 1 {
			repeated[key] = true
		}
	}
	return repeated
}
