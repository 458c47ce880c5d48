package workload

import (
	"context"
	"errors"
	"net"
	"net/http/httptrace"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var errNoConnection = errors.New("timed out waiting for a connection")

// scriptedNode ends each Set with the next error of a list. A nil error acknowledges the Set.
type scriptedNode struct {
	likewisev1connect.ReactionServiceClient
	errs []error
}

func (n *scriptedNode) SetReaction(ctx context.Context, _ *likewisev1.SetReactionRequest) (*likewisev1.SetReactionResponse, error) {
	err := n.errs[0]
	n.errs = n.errs[1:]
	if !errors.Is(err, errNoConnection) {
		httptrace.ContextClientTrace(ctx).GotConn(httptrace.GotConnInfo{})
	}
	return &likewisev1.SetReactionResponse{}, err
}

// wireError returns an error as a client receives it from a node.
func wireError(code connect.Code, details ...proto.Message) error {
	err := connect.NewWireError(code, errors.New("rejected"))
	for _, message := range details {
		detail, _ := connect.NewErrorDetail(message) // fails only for a message that cannot be marshaled
		err.AddDetail(detail)
	}
	return err
}

func minimalConfig() Config {
	return Config{
		Regions: []Region{{Name: "eu", Addrs: []string{"eu-1.invalid", "eu-2.invalid"}}},
		Token:   func(user string) (string, error) { return user, nil },
	}
}

func TestWriteErrorsAreClassifiedAsFailedOrUnknown(t *testing.T) {
	t.Parallel()
	retryAfter, unknown := &likewisev1.RetryAfter{}, &likewisev1.OutcomeUnknown{}
	for name, test := range map[string]struct {
		err       error
		want      Outcome
		retryable bool
	}{
		"success":                          {nil, OK, false},
		"connection refused":               {&net.OpError{Op: "dial"}, Failed, true},
		"connection broken":                {&net.OpError{Op: "read"}, Unknown, true},
		"overload":                         {wireError(connect.CodeResourceExhausted), Failed, true},
		"unavailable without details":      {wireError(connect.CodeUnavailable), Unknown, true},
		"unavailable with RetryAfter":      {wireError(connect.CodeUnavailable, retryAfter), Failed, true},
		"unavailable with OutcomeUnknown":  {wireError(connect.CodeUnavailable, retryAfter, unknown), Unknown, true},
		"deadline exceeded":                {wireError(connect.CodeDeadlineExceeded), Unknown, true},
		"deadline with NothingChanged":     {wireError(connect.CodeDeadlineExceeded, &likewisev1.NothingChanged{}), Failed, true},
		"internal error":                   {wireError(connect.CodeInternal), Unknown, true},
		"invalid token":                    {wireError(connect.CodeUnauthenticated), Failed, false},
		"expected version is not current":  {wireError(connect.CodeFailedPrecondition, &likewisev1.VersionMismatch{}), VersionMismatch, false},
		"idempotency key of other request": {wireError(connect.CodeAlreadyExists, &likewisev1.IdempotencyKeyReused{}), KeyReused, false},
		"disabled video":                   {wireError(connect.CodeFailedPrecondition, &likewisev1.VideoNotActive{}), VideoDisabled, false},
	} {
		require.Equal(t, test.want, OutcomeOf(test.err), name)
		require.Equal(t, test.retryable, retryable(test.err), name)
	}
}

func TestClientRetriesOnlyWhenSafeAndBacksOff(t *testing.T) {
	t.Parallel()
	retryAfter := &likewisev1.RetryAfter{Delay: durationpb.New(time.Second)}
	unavailable, overloaded := wireError(connect.CodeUnavailable, retryAfter), wireError(connect.CodeResourceExhausted, retryAfter)
	unknown, mismatch := wireError(connect.CodeInternal), wireError(connect.CodeFailedPrecondition, &likewisev1.VersionMismatch{})
	for name, test := range map[string]struct {
		idempotencyKey string
		attempts       []error
		want           Outcome
		waited         time.Duration
	}{
		"retries a Set that got no connection":                      {"", []error{errNoConnection, nil}, OK, defaultBackoff},
		"retries an unknown outcome with an idempotency key":        {"k", []error{unknown, nil}, OK, defaultBackoff},
		"does not retry an unknown outcome without idempotency key": {"", []error{unknown}, Unknown, 0},
		"does not retry a rejected Set":                             {"k", []error{mismatch}, VersionMismatch, 0},
		"keeps an unknown outcome if the retry is rejected":         {"k", []error{unknown, mismatch}, Unknown, defaultBackoff},
		"waits for RetryAfter after an overload":                    {"", []error{overloaded, nil}, OK, time.Second},
		"waits for RetryAfter once every node was unavailable":      {"", []error{unavailable, unavailable, nil}, OK, defaultBackoff + time.Second},
		"stops after MaxAttempts":                                   {"", []error{overloaded, overloaded, overloaded}, Failed, 3 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				cfg := minimalConfig()
				cfg.MaxAttempts = 3
				w, err := New(cfg)
				require.NoError(t, err)
				script := &scriptedNode{errs: test.attempts}
				nodes := []node{{script, "eu-1"}, {script, "eu-2"}}
				w.regions[0].nodes = nodes

				op, _, err := w.newClient(0).sendWithRetries(t.Context(), request{Op: Op{IdempotencyKey: test.idempotencyKey}})
				require.NoError(t, err)
				require.Equal(t, test.want, op.Outcome)
				require.Len(t, test.attempts, op.Attempts)
				require.Equal(t, nodes[op.Attempts%2].name, op.Node, "each attempt goes to the next node")
				require.Equal(t, test.waited, op.Return-op.Call)
			})
		})
	}
}

func TestGeneratorIsDeterministic(t *testing.T) {
	t.Parallel()
	steps := func(seed uint64, client int) (steps []step) {
		cfg := minimalConfig().withDefaults()
		cfg.Seed = seed
		for g := newGenerator(cfg, client, nil); len(steps) < 100; {
			steps = append(steps, g.next())
		}
		return steps
	}
	first := steps(7, 3)
	require.Equal(t, first, steps(7, 3))
	require.NotEqual(t, first, steps(8, 3))
	require.NotEqual(t, first, steps(7, 4))
}
