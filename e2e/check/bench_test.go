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

// randomHistory returns a valid history in which clients contend for each key.
// On average, one of every unknownOneIn Sets has an unknown outcome.
func randomHistory(keys, clients, opsPerKey, unknownOneIn int) []workload.Op {
	rng := rand.New(rand.NewPCG(1, uint64(keys)))
	var ops []workload.Op
	for k := range keys {
		key := workload.Key{Video: "cat", User: storage.UserID(fmt.Sprintf("user-%d", k))}
		idleAt := make([]time.Duration, clients) // when each client's last operation returned
		s := referenceRegister{records: map[string]storedResult{}}
		now := time.Duration(0)
		for i := range opsPerKey {
			now += time.Duration(1 + rng.IntN(20))
			client := rng.IntN(clients)
			op := workload.Op{Key: key, Client: client, Desired: storage.Reaction(rng.IntN(3))}
			op.Call = max(idleAt[client], now-time.Duration(rng.IntN(15*clients)))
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
				if rng.IntN(20) == 0 { // reuses the idempotency key for a different reaction
					op.Desired = (op.Desired + 1) % 3
				}
			}
			idleAt[client] = op.Return
			takesEffect := true
			if rng.IntN(unknownOneIn) == 0 && op.Kind == workload.Set {
				takesEffect = rng.IntN(2) == 0
				op.Outcome = workload.Unknown
			}
			if s.clock++; takesEffect {
				outcome, result := s.apply(op)
				if op.Outcome != workload.Unknown {
					op.Outcome, op.Result = outcome, result
				}
			}
			ops = append(ops, op)
		}
	}
	return ops
}

// The histories resemble those of a fault scenario: a few contended keys, and many keys with few operations.
func BenchmarkLinearizable(b *testing.B) {
	for name, ops := range map[string][]workload.Op{
		"contended":             randomHistory(1, 36, 5000, 1<<30),
		"contended/10% unknown": randomHistory(1, 36, 5000, 10),
		"contended/50% unknown": randomHistory(1, 36, 5000, 2),
		"contended/144 clients": randomHistory(1, 144, 5000, 50),
		"many keys":             randomHistory(10_000, 3, 10, 50),
		"contended/invalid":     append(randomHistory(1, 36, 5000, 10), workload.Op{Key: workload.Key{Video: "cat", User: "user-0"}, Kind: workload.Get, Call: time.Hour, Return: time.Hour, Result: workload.Result{Reaction: like, Version: 1}}),
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				violations := Linearizable(ops, Options{Timeout: time.Hour})
				require.Equal(b, name == "contended/invalid", len(violations) > 0, Report(violations))
			}
			b.ReportMetric(float64(len(ops)), "ops")
		})
	}
}
