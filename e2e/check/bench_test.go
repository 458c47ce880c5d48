package check

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/workload"
	"likewise/storage"
)

// crowdOf simulates clients who fight over keys, in such order as chance has it;
// one call in so many has an unknown outcome. It is right by construction.
func crowdOf(keys, clients, opsPerKey, unknownIn int) []workload.Op {
	rng := rand.New(rand.NewPCG(1, uint64(keys)))
	var ops []workload.Op
	for k := range keys {
		key := workload.Key{Video: "cat", User: storage.UserID(fmt.Sprintf("user-%d", k))}
		free := make([]time.Duration, clients) // when each client may call
		s := simulation{kept: map[string]kept{}}
		now := time.Duration(0)
		for i := range opsPerKey {
			now += time.Duration(1 + rng.IntN(20))
			client := rng.IntN(clients)
			op := workload.Op{Key: key, Client: client, Desired: storage.Reaction(rng.IntN(3))}
			op.Call = max(free[client], now-time.Duration(rng.IntN(15*clients)))
			if op.Call > now {
				continue
			}
			op.Return = now + time.Duration(rng.IntN(15*clients))
			switch rng.IntN(20) {
			case 0, 1, 2, 3:
				op.Kind = workload.Get
			case 4, 5:
				expected := s.version - int64(rng.IntN(2))
				if expected >= 0 {
					op.Expected = &expected
				}
			case 6, 7, 8, 9:
				op.IdempotencyKey = fmt.Sprintf("%d", i/2*2)
				op.Desired = storage.Reaction(i / 2 % 3)
				if rng.IntN(20) == 0 { // refused, if it comes later
					op.Desired = (op.Desired + 1) % 3
				}
			}
			free[client] = op.Return
			happens := true
			if rng.IntN(unknownIn) == 0 && op.Kind == workload.Set {
				happens = rng.IntN(2) == 0
				op.Outcome = workload.Unknown
			}
			if s.offset++; happens {
				outcome, result := s.answer(op)
				if op.Outcome != workload.Unknown {
					op.Outcome, op.Result = outcome, result
				}
			}
			ops = append(ops, op)
		}
	}
	return ops
}

// What a round amounts to: a few keys that everybody fights over, and many that
// are touched now and then.
func BenchmarkLinearizable(b *testing.B) {
	for name, ops := range map[string][]workload.Op{
		"hammered":             crowdOf(1, 36, 5000, 1<<30),
		"hammered/in doubt":    crowdOf(1, 36, 5000, 10),
		"hammered/in the dark": crowdOf(1, 36, 5000, 2),
		"hammered/by a mob":    crowdOf(1, 144, 5000, 50),
		"spread":               crowdOf(10_000, 3, 10, 50),
		"hammered/and wrong":   append(crowdOf(1, 36, 5000, 10), workload.Op{Key: workload.Key{Video: "cat", User: "user-0"}, Kind: workload.Get, Call: time.Hour, Return: time.Hour, Result: workload.Result{Reaction: like, Version: 1}}),
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				found := Linearizable(ops, Options{Timeout: time.Minute})
				require.Equal(b, name == "hammered/and wrong", len(found) > 0, Report(found))
			}
			b.ReportMetric(float64(len(ops)), "ops")
		})
	}
}
