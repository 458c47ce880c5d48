package deadline_test

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likewise/regions/internal/deadline"
)

var (
	errTimeout = errors.New("timeout")
	errParent  = errors.New("parent")
)

type (
	valueKey    struct{}
	constructor func(context.Context, time.Duration, error) (context.Context, context.CancelFunc)
)

// observations creates a context with withTimeout, and performs one action for each letter of script, such as
// 'c' for cancel. It returns what the context and its children reported after each action.
func observations(t *testing.T, withTimeout constructor, script string) (seen []string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		parent, cancelParent := context.WithCancelCause(context.WithValue(t.Context(), valueKey{}, "value"))
		defer cancelParent(nil)
		ctx, cancel := withTimeout(parent, time.Second, errTimeout)
		defer cancel()
		contexts := []context.Context{ctx}
		for _, step := range script + "ed" {
			switch step {
			case 't':
				<-time.After(time.Second)
			case 'p':
				cancelParent(errParent)
			case 'c':
				cancel()
			case 'n':
				child, cancelChild := context.WithCancel(ctx)
				t.Cleanup(cancelChild)
				contexts = append(contexts, child)
			}
			synctest.Wait()
			for _, one := range contexts {
				seen = append(seen, observe(one, step))
			}
		}
	})
	return seen
}

func observe(ctx context.Context, step rune) string {
	switch step {
	case 'e':
		return fmt.Sprint(context.Cause(ctx), ctx.Err())
	case 'd':
		select {
		case <-ctx.Done():
			return "done"
		default:
			return "open"
		}
	default:
		end, ok := ctx.Deadline()
		return fmt.Sprint(end.UnixNano(), ok, ctx.Value(valueKey{}))
	}
}

// The test runs every sequence of up to four actions on this package's context and on the standard library's,
// and compares the results. Each action is a letter: the timeout passes (t), the parent ends (p), the context is
// canceled (c), a child context is created (n), Err is called (e), Done is called (d).
func TestWithTimeoutCauseMatchesTheStandardContext(t *testing.T) {
	t.Parallel()
	scripts := []string{""}
	for i := 0; len(scripts[i]) < 4; i++ {
		for _, step := range "tpcned" {
			scripts = append(scripts, scripts[i]+string(step))
		}
	}
	unseenTimeout := regexp.MustCompile(`^e*t+p`) // the documented difference
	for _, script := range scripts {
		got := observations(t, deadline.WithTimeoutCause, script)
		if unseenTimeout.MatchString(script) {
			require.Contains(t, got, fmt.Sprint(errParent, context.Canceled), script)
			continue
		}
		require.Equal(t, observations(t, context.WithTimeoutCause, script), got, script)
	}
}

func TestDeadlineReturnsParentDeadlineIfEarlier(t *testing.T) {
	t.Parallel()
	parent, cancelParent := context.WithTimeout(t.Context(), time.Minute)
	defer cancelParent()
	ctx, cancel := deadline.WithTimeoutCause(parent, time.Hour, errTimeout)
	defer cancel()
	want, _ := parent.Deadline()
	got, _ := ctx.Deadline()
	require.Equal(t, want, got)
}

func TestCancelWakesAConcurrentWaiter(t *testing.T) {
	t.Parallel()
	for range 1000 {
		ctx, cancel := deadline.WithTimeoutCause(t.Context(), time.Minute, errTimeout)
		var both sync.WaitGroup
		both.Go(cancel)
		both.Go(func() {
			<-ctx.Done()
			assert.ErrorIs(t, context.Cause(ctx), context.Canceled)
		})
		both.Wait()
	}
}

// watchedParent counts the calls of Done. A standard context calls Done to register with its parent.
type watchedParent struct {
	context.Context //nolint:containedctx // this type is a context
	calls           int
}

func (p *watchedParent) Done() <-chan struct{} {
	p.calls++
	return p.Context.Done()
}

func TestContextWithoutAWaiterDoesNotRegisterWithItsParent(t *testing.T) {
	t.Parallel()
	parent := &watchedParent{Context: t.Context()}
	ctx, cancel := deadline.WithTimeoutCause(parent, time.Hour, errTimeout)
	require.NoError(t, ctx.Err())
	cancel()
	require.Zero(t, parent.calls)
}
