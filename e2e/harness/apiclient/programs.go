package apiclient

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

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/anypb"
)

// Curl sends a request to its REST path.
func Curl(ctx context.Context, n Node, req Request) (Response, error) {
	httpReq, err := encodeREST(ctx, n, req)
	if err != nil {
		return Response{}, err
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
		return Response{}, err
	}

	httpResp, err := http.ReadResponse(bufio.NewReader(bytes.NewReader(stdout)), httpReq)
	if err != nil {
		return Response{}, err
	}
	return decodeREST(httpResp, req.newOutput())
}

// BufCurl sends a request by gRPC. buf gets the schema by server reflection, which only the ops listener serves.
func BufCurl(ctx context.Context, n Node, req Request) (Response, error) {
	args := []string{"curl", "--protocol", "grpc", "--http2-prior-knowledge", "--verbose", "--data", protojson.Format(req.Message)}
	for name := range req.Header {
		// buf parses the value of --header as CSV, so quote the value and double each quotation mark in it.
		args = append(args, "--header", `"`+name+": "+strings.ReplaceAll(req.Header.Get(name), `"`, `""`)+`"`)
	}

	var stderr strings.Builder
	//nolint:gosec // the Makefile names the program
	cmd := exec.CommandContext(ctx, os.Getenv("LIKEWISE_BUF"), append(args, "http://"+n.OpsAddr()+req.procedure())...)
	cmd.Stderr = &stderr
	stdout, err := cmd.Output()
	if err != nil {
		return Response{}, parseBufError(stderr.String())
	}

	resp := Response{req.newOutput(), parseBufHeader(stderr.String())}
	return resp, protojson.Unmarshal(stdout, resp.Message)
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
	return NewError(printed.Code, printed.Message, details...)
}
