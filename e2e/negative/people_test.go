//go:build unguarded

package negative

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"

	"likewise/deploy/local/workload"
	"likewise/e2e/check"
	"likewise/regions/verify"
	"likewise/storage"
	"likewise/storage/storagetest"
)

const secret = "a secret of the negative controls and of nothing else"

// people set and read reactions at front doors. What they asked and were told is
// recorded.
type people struct {
	*arena
	began time.Time

	mu      sync.Mutex
	ops     []workload.Op // guarded by mu
	strange []error       // guarded by mu; answers that nobody should get
}

// person is one of the people.
type person struct {
	*people
	id int
}

// people are those of one act.
func (a *arena) people() *people {
	a.acts++
	return &people{arena: a, began: time.Now()}
}

// key is a reaction that nobody has touched in an act before.
func (p *people) key(video string, user int) workload.Key {
	return workload.Key{Video: storage.VideoID(video), User: storage.UserID(fmt.Sprintf("user-%d-%d", p.acts, user))}
}

func (p person) set(ctx context.Context, door int, key workload.Key, desired storage.Reaction) workload.Op {
	return p.do(ctx, door, workload.Op{Kind: workload.Set, Key: key, Desired: desired})
}

// get reads a reaction strongly.
func (p person) get(ctx context.Context, door int, key workload.Key) workload.Op {
	return p.do(ctx, door, workload.Op{Kind: workload.Get, Key: key})
}

// do carries out one operation, once, and records how it ended.
func (p person) do(ctx context.Context, door int, op workload.Op) workload.Op {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	op.Client = p.id
	op = workload.Send(verify.WithToken(ctx, token(op.Key.User)), p.doors[door], p.began, op)
	err := op.Err

	p.mu.Lock()
	defer p.mu.Unlock()
	p.ops = append(p.ops, op)
	if connect.CodeOf(err) == connect.CodeInternal {
		p.strange = append(p.strange, fmt.Errorf("%s: %w", op, err))
	}
	return op
}

// token mints a user's token.
func token(user storage.UserID) string {
	signed, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.RegisteredClaims{
		Subject:   string(user),
		ExpiresAt: jwt.NewNumericDate(time.Now().Add(time.Hour)),
	}).SignedString([]byte(secret))
	if err != nil {
		panic(err)
	}
	return signed
}

// judge is a checker, or several, of what people have done.
type judge func(*testing.T, *people) []finding

// promises judges what people were told and read back, and what the database
// holds.
func promises(t *testing.T, p *people) []finding {
	t.Helper()
	ops := append(slices.Clone(p.ops), p.readBack(t)...)
	found := check.Linearizable(ops, check.Options{})
	found = append(found, check.Versions(ops)...)
	found = append(found, check.Log(storagetest.Final(t, p.url))...)
	decided := slices.DeleteFunc(slices.Clone(found), func(v check.Violation) bool { return v.Rule == check.Undecided })
	require.True(t, len(decided) > 0 || len(found) == 0, "the checker gave up, which proves nothing: %s", check.Report(found))
	return findings(decided)
}

// nobody is who asks what the checkers want to know.
const nobody = -1

// readBack reads all that was touched. It comes after everything else.
func (p *people) readBack(t *testing.T) []workload.Op {
	t.Helper()
	seen := map[workload.Key]bool{}
	later := person{&people{arena: p.arena, began: p.began}, nobody}
	for _, op := range p.ops {
		if !seen[op.Key] {
			seen[op.Key] = true
			require.Equal(t, workload.OK, later.get(t.Context(), len(p.doors)-1, op.Key).Outcome)
		}
	}
	return later.ops
}

func findings(violations []check.Violation) []finding {
	var seen []finding
	for _, v := range violations {
		seen = append(seen, finding{by: string(v.Rule), what: v.String()})
	}
	return seen
}

// answers judges whether anybody was told what no one should be.
func answers(_ *testing.T, p *people) []finding {
	if len(p.strange) == 0 {
		return nil
	}
	return []finding{{by: "internal error", what: errors.Join(p.strange...).Error()}}
}
