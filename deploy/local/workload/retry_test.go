package workload

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
)

// one brings a Set through with the doors of a region.
func one(t *testing.T, region Region, idempotencyKey string, patience time.Duration) Op {
	t.Helper()
	traffic, err := New(Config{Regions: []Region{region}, Token: self, AttemptTimeout: patience, MaxAttempts: 3})
	require.NoError(t, err)
	t.Cleanup(traffic.Close)
	c := traffic.newClient(0)
	got, err := c.set(t.Context(), c.order(step{key: cat, want: like, idempotencyKey: idempotencyKey}))
	require.NoError(t, err)
	return got.op
}

// closed returns an address at which nobody listens.
func closed(t *testing.T) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, ln.Close())
	return ln.Addr().String()
}

func TestANodeThatIsDownCostsAnAttempt(t *testing.T) {
	t.Parallel()
	region := serve(t, newModel())[0]
	for _, addrs := range [][]string{{closed(t), region.Addrs[0]}, {region.Addrs[0], closed(t)}} {
		for range 4 { // whoever's turn it is
			op := one(t, Region{Name: "eu", Addrs: addrs}, "", time.Minute)
			require.Equal(t, OK, op.Outcome)
			require.LessOrEqual(t, op.Attempts, 2)
			require.Equal(t, fmt.Sprintf("eu-%d", slices.Index(addrs, region.Addrs[0])+1), op.Door)
		}
	}
}

// silent is a network in which nobody answers.
type silent struct{}

func (silent) RoundTrip(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return nil, context.Cause(r.Context())
}

func TestWithoutAConnectionNothingWasSent(t *testing.T) {
	t.Parallel()
	traffic, err := New(Config{
		Regions: []Region{{Name: "eu", Addrs: []string{"192.0.2.1:1"}}}, Token: self, AttemptTimeout: time.Millisecond, MaxAttempts: 2,
		Client: func(string) *http.Client { return &http.Client{Transport: silent{}} },
	})
	require.NoError(t, err)
	c := traffic.newClient(0)
	got, err := c.set(t.Context(), c.order(step{key: cat, want: like}))
	require.NoError(t, err)
	require.Equal(t, Failed, got.op.Outcome)
	require.Equal(t, 2, got.op.Attempts, "which is safe to repeat without a key")
}

// moody answers one thing after the other.
type moody struct {
	refusing
	answers []error // nil: success
	asked   atomic.Int64
}

func (m *moody) SetReaction(context.Context, *likewisev1.SetReactionRequest) (*likewisev1.SetReactionResponse, error) {
	err := m.answers[m.asked.Add(1)-1]
	return &likewisev1.SetReactionResponse{Reaction: like, Version: 7, Changed: true}, err
}

// listen returns the address of a node.
func listen(t *testing.T, node likewisev1connect.ReactionServiceHandler) string {
	t.Helper()
	mux := http.NewServeMux()
	mux.Handle(likewisev1connect.NewReactionServiceHandler(node))
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func TestARefusalIsNoFailure(t *testing.T) {
	t.Parallel()
	lost := connect.NewError(connect.CodeInternal, errors.New("nobody knows"))
	mismatch := wireError(t, connect.CodeFailedPrecondition, &likewisev1.VersionMismatch{Reaction: dislike, Version: 5})
	for name, test := range map[string]struct {
		answers []error
		outcome Outcome
		refused Refusal
	}{
		"another version":      {[]error{mismatch}, Failed, VersionMismatch},
		"a reused key":         {[]error{wireError(t, connect.CodeAlreadyExists, &likewisev1.IdempotencyKeyReused{})}, Failed, KeyReused},
		"a video that is shut": {[]error{wireError(t, connect.CodeFailedPrecondition, &likewisev1.VideoNotActive{})}, Failed, VideoShut},
		"nothing changed, then it did": {
			[]error{wireError(t, connect.CodeDeadlineExceeded, &likewisev1.NothingChanged{}), nil}, OK, NotRefused,
		},
		"unknown, then another version":          {[]error{lost, mismatch}, Unknown, NotRefused},
		"unknown, then it is told":               {[]error{lost, nil}, OK, NotRefused},
		"something that says nothing of effects": {[]error{wireError(t, connect.CodeInvalidArgument)}, Failed, NotRefused},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			op := one(t, Region{Name: "eu", Addrs: []string{listen(t, &moody{answers: test.answers})}}, "k", time.Minute)
			require.Equal(t, test.outcome, op.Outcome)
			require.Equal(t, test.refused, op.Refused)
			if op.Refused == VersionMismatch {
				require.Equal(t, State{dislike, 5}, op.State)
			}
		})
	}
}

func TestWithoutAKeyNothingUnknownIsRepeated(t *testing.T) {
	t.Parallel()
	m := &moody{answers: []error{connect.NewError(connect.CodeInternal, errors.New("nobody knows")), nil}}
	op := one(t, Region{Name: "eu", Addrs: []string{listen(t, m)}}, "", time.Minute)
	require.Equal(t, Unknown, op.Outcome)
	require.EqualValues(t, 1, m.asked.Load())
}

func TestWhatIsLikedForGoodIsLikedOnce(t *testing.T) {
	t.Parallel()
	p := newPlan(Config{More: More{LedgerShare: 0.3, Hammered: 2, HammerShare: 0.2, Repeats: 0.1}}.withDefaults(), 3)
	liked := map[Key]bool{}
	for range 3000 {
		s := p.next()
		if s.shape != shapeLook && s.once {
			require.False(t, liked[s.key])
			require.Equal(t, like, s.want)
			liked[s.key] = true
		} else {
			require.False(t, liked[s.key])
		}
		p.learn(s, State{Reaction: s.want})
		p.remember(s)
	}
	require.Greater(t, len(liked), 200)
}

func TestMoreNamesWhatIsWrong(t *testing.T) {
	t.Parallel()
	more := More{HammerShare: 0.7, LookShare: 0.6, Tokens: -1, Hammered: -1}
	for _, field := range []string{"add up to 1.3", "More.Tokens", "Hammered"} {
		require.ErrorContains(t, more.validate(), field)
	}
}
