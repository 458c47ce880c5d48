//go:build environments

package e2e

import (
	"bufio"
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/anypb"

	"likewise/deploy/local/cluster"
)

// R12: curl and buf curl get the same replies as the Go clients.
func TestCallSequenceGivesSameResultsWithCurlAndBuf(t *testing.T) {
	t.Parallel()
	_, err := exec.LookPath("curl")
	require.NoError(t, err, "install curl")
	_, err = exec.LookPath(os.Getenv("LIKEWISE_BUF"))
	require.NoError(t, err, "set LIKEWISE_BUF to the path of buf, or run make test-environments")
	c := sharedCluster(t)
	forEachClient(t, []client{{"curl", runCurl}, {"buf curl", runBufCurl}}, func(t *testing.T, cl client) {
		runConversation(t, c, []client{cl}, c.Nodes()[:1])
	})
}

// runCurl sends a request to its REST path.
func runCurl(ctx context.Context, n *cluster.Node, req request) (response, error) {
	httpReq, err := encodeREST(ctx, n, req)
	if err != nil {
		return response{}, err
	}
	args := []string{"--silent", "--include", "--request", httpReq.Method, httpReq.URL.String()}
	if httpReq.ContentLength > 0 {
		args = append(args, "--data-binary", "@-")
	}
	for name := range httpReq.Header {
		args = append(args, "--header", name+": "+httpReq.Header.Get(name))
	}
	cmd := exec.CommandContext(ctx, "curl", args...)
	cmd.Stdin = httpReq.Body
	stdout, err := cmd.Output()
	if err != nil {
		return response{}, err
	}
	httpResp, err := http.ReadResponse(bufio.NewReader(bytes.NewReader(stdout)), httpReq)
	if err != nil {
		return response{}, err
	}
	return decodeREST(httpResp, req.newOutput())
}

// runBufCurl sends a request by gRPC. buf gets the schema by server reflection, which only the ops listener serves.
func runBufCurl(ctx context.Context, n *cluster.Node, req request) (response, error) {
	args := []string{"curl", "--protocol", "grpc", "--http2-prior-knowledge", "--verbose", "--data", protojson.Format(req.message)}
	for name := range req.header {
		// buf parses the value of --header as CSV, so quote the value and double each quotation mark in it.
		args = append(args, "--header", `"`+name+": "+strings.ReplaceAll(req.header.Get(name), `"`, `""`)+`"`)
	}
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, os.Getenv("LIKEWISE_BUF"), append(args, "http://"+n.OpsAddr()+req.procedure())...)
	cmd.Stderr = &stderr
	stdout, err := cmd.Output()
	if err != nil {
		return response{}, parseBufError(stderr.String())
	}
	resp := response{req.newOutput(), parseBufHeader(stderr.String())}
	return resp, protojson.Unmarshal(stdout, resp.message)
}

// parseBufHeader collects the response headers from the verbose output, whose lines look like `buf: < (#2) Etag: "7"`.
func parseBufHeader(stderr string) http.Header {
	header := http.Header{}
	for line := range strings.Lines(stderr) {
		if _, field, ok := strings.Cut(line, ") "); ok && strings.HasPrefix(line, "buf: < ") {
			name, value, _ := strings.Cut(strings.TrimSpace(field), ": ")
			header.Set(name, value)
		}
	}
	return header
}

// parseBufError extracts the node's error from buf's stderr, where Connect JSON is mixed with verbose log lines.
func parseBufError(stderr string) error {
	var printed struct {
		Code, Message string
		Details       []struct{ Type, Value string }
	}
	start := strings.Index(stderr, "\n{\n")
	if start < 0 || json.NewDecoder(strings.NewReader(stderr[start:])).Decode(&printed) != nil {
		return fmt.Errorf("buf curl failed: %s", stderr)
	}
	var details []*anypb.Any
	for _, d := range printed.Details {
		value, err := base64.RawStdEncoding.DecodeString(d.Value)
		if err != nil {
			return err
		}
		details = append(details, &anypb.Any{TypeUrl: "type.googleapis.com/" + d.Type, Value: value})
	}
	return newError(printed.Code, printed.Message, details...)
}
