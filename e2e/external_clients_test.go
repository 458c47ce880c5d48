//go:build environments

package e2e

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"

	"likewise/deploy/local/cluster"
)

// externalClients returns the clients that are programs of their own. `buf curl`
// learns the service by reflection, so it calls the operators' listener.
func externalClients(t testing.TB) []speaker {
	t.Helper()
	_, err := exec.LookPath("curl")
	require.NoError(t, err, "install curl")
	buf, err := exec.LookPath(os.Getenv("LIKEWISE_BUF"))
	require.NoError(t, err, "set LIKEWISE_BUF to the path of buf, or run make test-environments")
	return []speaker{curl(), {name: "buf curl", curl: true, say: func(ctx context.Context, n *cluster.Node, c call) reply {
		return runBufCurl(ctx, buf, n, c)
	}}}
}

func TestDemoPrintedExamplesWork(t *testing.T) {
	t.Parallel()
	demo := newSandbox(t).startDemo(t, "--rate", "0", "--regions", "eu", "--nodes", "1")
	out, err := exec.CommandContext(t.Context(), "sh", "-ec", demo.printed(t, `(TOKEN=.*\n(?:curl .*\n)+)`)).Output()
	require.NoError(t, err)
	require.Regexp(t, `"changed": *true.*\n+.*"reaction": *"LIKE".*\n+.*"likes": *"1"`, string(out))
	demo.stop(t)
}

// curl runs that program, as people do who try a service, on the same paths.
func curl() speaker {
	return speaker{name: "curl", rest: true, curl: true, say: func(ctx context.Context, n *cluster.Node, c call) reply {
		req, err := restRequest(ctx, n, c)
		if err != nil {
			return failed(err)
		}
		args := []string{"--silent", "--show-error", "--include", "--request", req.Method, req.URL.String()}
		if req.ContentLength > 0 {
			args = append(args, "--data-binary", "@-")
		}
		for key, values := range req.Header {
			for _, value := range values {
				args = append(args, "--header", key+": "+value)
			}
		}
		cmd := exec.CommandContext(ctx, "curl", args...)
		cmd.Stdin = req.Body
		out, err := cmd.Output()
		if err != nil {
			return failed(err)
		}
		resp, err := http.ReadResponse(bufio.NewReader(bytes.NewReader(out)), req)
		if err != nil {
			return failed(err)
		}
		return restReply(resp, answerOf(methodOf(c.request)))
	}}
}

func runBufCurl(ctx context.Context, program string, n *cluster.Node, c call) reply {
	body, err := protojson.Marshal(c.request)
	if err != nil {
		return failed(err)
	}
	md := methodOf(c.request)
	args := []string{"curl", "--protocol", "grpc", "--verbose", "--data", string(body)}
	for key, values := range c.header {
		for _, value := range values {
			args = append(args, "--header", csv(key+": "+value))
		}
	}
	if c.bearer != "" {
		args = append(args, "--header", "Authorization: Bearer "+c.bearer)
	}
	cmd := exec.CommandContext(ctx, program, append(args, "http://"+n.OpsAddr()+procedureOf(md))...)
	cmd.WaitDelay = time.Second
	var told bytes.Buffer
	cmd.Stderr = &told
	out, err := cmd.Output()
	r := reply{message: answerOf(md), header: curlHeader(told.String())}
	if err == nil {
		err = protojson.Unmarshal(out, r.message)
	}
	if err == nil {
		return r
	}
	return curlFailure(r, fmt.Errorf("%w: %s%s", err, told.String(), out), told.String())
}

// csv quotes a value for a flag that takes several.
func csv(value string) string { return `"` + strings.ReplaceAll(value, `"`, `""`) + `"` }

// curlHeader reads headers and trailers out of what --verbose prints, in lines
// such as `buf: < (#2) Etag: "7"`.
func curlHeader(verbose string) http.Header {
	header := http.Header{}
	for line := range strings.Lines(verbose) {
		rest, ok := strings.CutPrefix(line, "buf: < ")
		if _, field, found := strings.Cut(rest, ") "); ok && found {
			key, value, _ := strings.Cut(strings.TrimSpace(field), ": ")
			header.Set(key, value)
		}
	}
	return header
}

// curlFailure reads the error that stands, in Connect's JSON, in the midst of
// what was printed.
func curlFailure(r reply, err error, printed string) reply {
	var body connectError
	start := strings.Index(printed, "\n{\n")
	if start < 0 || json.NewDecoder(strings.NewReader(printed[start:])).Decode(&body) != nil {
		return failed(err)
	}
	return body.reply(r.header)
}
