package cli

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"connectrpc.com/connect"

	likewisev1 "likewise/proto/likewise/v1"
)

// CallTimeout bounds one call to a node.
const CallTimeout = 10 * time.Second

// Port selects one of a node's two listeners. Its value is serve's default port for that listener.
type Port string

// The listeners of a node.
const (
	PublicPort Port = "8080" // serve --listen
	OpsPort    Port = "8180" // serve --ops-listen
)

// NodeFlags say which node a command calls, and with which token.
type NodeFlags struct {
	Addr   string `env:"LIKEWISE_ADDR" placeholder:"ADDR" help:"Call this node: host:port or https://host:port. Without it, call the running demo, or else 127.0.0.1:8080. All commands except set, get and counts call the node's --ops-listen: they replace port 8080 with 8180, and keep any other port."`
	Region string `placeholder:"REGION" help:"Call this region of the running demo, instead of its first."`
	CA     string `name:"ca" env:"LIKEWISE_CA" placeholder:"FILE" help:"Trust these PEM certificates for an https:// node, instead of the machine's."`
	Token  string `env:"LIKEWISE_TOKEN" placeholder:"JWT" help:"Send this bearer token, instead of signing one."`
	DataFlag
	SigningFlags
}

// Validate checks that the flags fit together. kong calls it.
func (f NodeFlags) Validate() error {
	switch {
	case f.CA != "" && !strings.HasPrefix(f.Addr, "https://"):
		return FlagErrorf("ca", "needs --addr https://host:port")
	case f.Addr == "":
		return nil
	case f.Region != "":
		return FlagErrorf("region", "selects a region of the running demo: leave it out with --addr")
	default:
		_, err := BaseURL(f.Addr)
		return err
	}
}

// BaseURL turns the value of --addr into http://host:port or https://host:port.
func BaseURL(addr string) (string, error) {
	base := strings.TrimSuffix(addr, "/")
	if !strings.Contains(base, "://") {
		base = "http://" + base
	}

	u, err := url.Parse(base)
	if err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https" || base != u.Scheme+"://"+u.Host {
		return "", FlagErrorf("addr", "want host:port, http://host:port or https://host:port")
	}
	if u.Port() == "" && u.Scheme == "http" {
		return "", FlagErrorf("addr", "want a port, such as %s:%s", u.Host, PublicPort)
	}

	return base, nil
}

// Node is the [connect.HTTPClient] for one listener of a node. It adds a bearer token to each request.
type Node struct {
	// URL is the base URL for a generated client.
	URL string
	// Token returns the token for one request, or "" for no token.
	Token func() (string, error)

	client *http.Client
	port   Port
	signs  bool // the command signs its own tokens
}

// Connect returns a client for a port of the selected node. The client sends --token, or else signs tokens for user
// and scopes. With neither a user nor a scope, it signs no token. The caller closes the Node.
func (f NodeFlags) Connect(port Port, user string, scopes ...string) (*Node, error) {
	base, isDemo, err := f.resolve(port)
	if err != nil {
		return nil, err
	}
	if isDemo {
		f.SigningFlags = SigningFlags{} // the demo accepts only the development secret
	}

	dial, err := TLSDialer("ca", f.CA, "h2", "http/1.1")
	if err != nil {
		return nil, err
	}

	node := &Node{URL: base, port: port, signs: f.Token == "" && (user != "" || len(scopes) > 0)}
	node.Token = func() (string, error) {
		if node.signs {
			return f.Mint(user, time.Hour, scopes...)
		}
		return RereadSecret("token", f.Token) // another program may renew the token
	}
	node.client = &http.Client{Timeout: CallTimeout, Transport: &http.Transport{
		DialTLSContext:    dial,
		ForceAttemptHTTP2: true,
		HTTP2:             &http.HTTP2Config{SendPingTimeout: CallTimeout}, // otherwise retries would reuse a dead connection
	}}

	if _, err := node.Token(); err != nil {
		return nil, err
	}

	return node, nil
}

// resolve returns the node's base URL: from --addr, or else from --data or the running demo, or else on 127.0.0.1.
func (f NodeFlags) resolve(port Port) (base string, isDemo bool, _ error) {
	if f.Addr != "" {
		base, err := BaseURL(f.Addr)
		if host, ok := strings.CutSuffix(base, ":"+string(PublicPort)); ok {
			base = host + ":" + string(port)
		}
		return base, false, WithStatus(StatusUsage, err)
	}

	state, running := Running(f.Data)
	if !running && f.Data != "" {
		return "", false, FlagErrorf("data", `no node is running on %s: start it with "likewise serve"`, f.Data)
	}
	if !running && f.Region == "" {
		return "http://127.0.0.1:" + string(port), false, nil
	}

	for _, region := range state.Regions {
		addrs := region.Addrs
		if port == OpsPort {
			addrs = region.OpsAddrs
		}
		if (f.Region == "" || f.Region == region.Name) && len(addrs) > 0 {
			base, err := BaseURL(addrs[0])
			return base, f.Data == "", err
		}
	}

	return "", false, Usagef("--region: no demo with a region %q is running", f.Region)
}

// Do implements [connect.HTTPClient].
func (n *Node) Do(req *http.Request) (*http.Response, error) {
	token, err := n.Token()
	if err != nil {
		return nil, err
	}

	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}

	return n.client.Do(req) //nolint:gosec // the operator names the node
}

// Close closes the idle connections.
func (n *Node) Close() { n.client.CloseIdleConnections() }

// Call calls a method of a client of node with the deadline [CallTimeout], and explains its error.
func Call[Req, Resp any](ctx context.Context, node *Node, method func(context.Context, Req) (Resp, error), req Req) (Resp, error) {
	ctx, cancel := context.WithTimeout(ctx, CallTimeout)
	defer cancel()

	reply, err := method(ctx, req)
	return reply, node.Explain(err)
}

// Explain adds advice and an exit status to the error of a call. It returns other errors, and nil, unchanged.
func (n *Node) Explain(err error) error {
	failed, ok := errors.AsType[*connect.Error](err)
	switch {
	case !ok || errors.Is(err, context.Canceled):
		return err
	case failed.Code() == connect.CodeUnimplemented:
		flag := map[Port]string{PublicPort: "--listen", OpsPort: "--ops-listen"}[n.port]
		return WithStatus(StatusUsage, FlagErrorf("addr", "%s does not serve this call: give the address of a node's %s", n.URL, flag))
	case !connect.IsWireError(err):
		return n.explainNoReply(err)
	case failed.Code() == connect.CodeUnauthenticated && n.signs:
		return WithStatus(StatusRefused, fmt.Errorf(
			"%w; set LIKEWISE_JWT_SECRET, and any issuer and audience, as on the node, or give --token", failed))
	default:
		return WithStatus(StatusOfCode(failed.Code()), fmt.Errorf("%w%s", failed, describeDetails(failed)))
	}
}

// StatusOfCode returns the exit status for the error code of a node's reply.
func StatusOfCode(code connect.Code) int {
	switch code {
	case connect.CodeUnavailable, connect.CodeDeadlineExceeded, connect.CodeInternal, connect.CodeUnknown:
		return StatusFailed
	default:
		return StatusRefused
	}
}

func (n *Node) explainNoReply(err error) error {
	_, unknownCA := errors.AsType[x509.UnknownAuthorityError](err)
	_, wrongName := errors.AsType[x509.HostnameError](err)
	_, notTLS := errors.AsType[tls.RecordHeaderError](err)

	switch {
	case unknownCA:
		return FlagErrorf("ca", "%s has a certificate of a CA that is not trusted here: give that CA's certificate", n.URL)
	case wrongName:
		return FlagErrorf("addr", "%s has a certificate for another name: use a name from the certificate", n.URL)
	case notTLS || errors.Is(err, http.ErrSchemeMismatch):
		return FlagErrorf("addr", "%s does not speak TLS: use http://", n.URL)
	case errors.Is(err, context.DeadlineExceeded):
		return FlagErrorf("addr", "%s does not answer within %s: is it up?", n.URL, CallTimeout)
	default:
		return FlagErrorf("addr", `no node answers at %s: start one with "likewise serve" or "likewise demo", `+
			`name its folder with --data, or correct the address and its scheme (%w)`, n.URL, err)
	}
}

// describeDetails describes the error details on which an operator can act, and adds the request id of a node's failure.
func describeDetails(failed *connect.Error) string {
	var text strings.Builder
	var notes []string

	for _, detail := range failed.Details() {
		value, _ := detail.Value() // nil for a detail of a newer node
		switch m := value.(type) {
		case *likewisev1.VersionMismatch:
			fmt.Fprintf(&text, "; it is %s at version %d", m.GetReaction(), m.GetVersion())
		case *likewisev1.VideoNotActive:
			if failed.Code() != connect.CodeNotFound { // the message of NotFound names the state
				fmt.Fprintf(&text, "; the video is %s", m.GetState())
			}
		case *likewisev1.OutcomeUnknown:
			text.WriteString("; the write may or may not have happened: repeat it with the same --key")
		case *likewisev1.CursorExpired:
			fmt.Fprintf(&text, "; --from %s gives the changes that remain", m.GetOldestTime().AsTime().Format(time.RFC3339Nano))
		case *likewisev1.CursorRewound:
			fmt.Fprintf(&text, "; build your copy again, or without a copy continue with --from %s",
				m.GetAsOf().AsTime().Format(time.RFC3339Nano))
		case *likewisev1.RetryAfter: // the message already advises a retry
			notes = append(notes, fmt.Sprint("wait ", m.GetDelay().AsDuration()))
		}
	}

	if id := failed.Meta().Get("Likewise-Request-Id"); id != "" && StatusOfCode(failed.Code()) == StatusFailed {
		notes = append(notes, "request id "+id)
	}
	if len(notes) > 0 {
		fmt.Fprintf(&text, " (%s)", strings.Join(notes, ", "))
	}

	return text.String()
}
