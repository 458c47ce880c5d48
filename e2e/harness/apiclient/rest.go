package apiclient

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	likewisev1 "likewise/proto/likewise/v1"
)

// REST calls the REST paths that the google.api.http annotations of the proto files define.
func REST(t testing.TB) Client {
	httpClient := HTTP1(t)
	return Client{"REST", func(ctx context.Context, n Node, req Request) (Response, error) {
		httpReq, err := encodeREST(ctx, n, req)
		if err != nil {
			return Response{}, err
		}

		httpResp, err := httpClient.Do(httpReq)
		if err != nil {
			return Response{}, err
		}
		return decodeREST(httpResp, req.newOutput())
	}}
}

// encodeREST puts each field of the request into the path, the body or the query, as the method's annotation defines.
func encodeREST(ctx context.Context, n Node, req Request) (*http.Request, error) {
	rule, _ := proto.GetExtension(req.method().Options(), annotations.E_Http).(*annotations.HttpRule)
	method, path := restRoute(rule)
	fields := map[string]json.RawMessage{}
	if err := json.Unmarshal([]byte(protojson.Format(req.Message)), &fields); err != nil {
		return nil, err
	}

	message := req.Message.ProtoReflect()
	if field := message.Descriptor().Fields().ByName("video_id"); strings.Contains(path, "{video_id}") {
		path = strings.Replace(path, "{video_id}", url.PathEscape(message.Get(field).String()), 1)
		delete(fields, field.JSONName())
	}

	var body []byte
	if rule.GetBody() == "*" {
		body, _ = json.Marshal(fields) // cannot fail: the fields were parsed from JSON
		req = req.WithHeader("Content-Type", "application/json")
	} else if len(fields) > 0 {
		query := url.Values{}
		for name, value := range fields {
			query.Set(name, strings.Trim(string(value), `"`))
		}

		path += "?" + query.Encode()
	}

	httpReq, err := http.NewRequestWithContext(ctx, method, "http://"+req.addr(n)+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}

	httpReq.Header = req.Header
	return httpReq, nil
}

func restRoute(rule *annotations.HttpRule) (method, path string) {
	switch pattern := rule.GetPattern().(type) {
	case *annotations.HttpRule_Put:
		return http.MethodPut, pattern.Put
	case *annotations.HttpRule_Post:
		return http.MethodPost, pattern.Post
	case *annotations.HttpRule_Delete:
		return http.MethodDelete, pattern.Delete
	default:
		return http.MethodGet, rule.GetGet()
	}
}

// decodeREST parses a successful response into output. Any other response must be a problem document.
func decodeREST(resp *http.Response, output proto.Message) (Response, error) {
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return Response{}, err
	}

	if resp.StatusCode == http.StatusOK {
		return Response{output, resp.Header}, protojson.Unmarshal(body, output)
	}

	var p problem
	if json.Unmarshal(body, &p) != nil || p.Status != resp.StatusCode || resp.Header.Get("Content-Type") != "application/problem+json" {
		return Response{}, fmt.Errorf("HTTP %d without a problem document: %s", resp.StatusCode, body)
	}
	return Response{}, NewError(p.Code, p.Detail, p.details()...)
}

// problem is an RFC 9457 problem document, with the members that Likewise adds.
type problem struct {
	Type, Code, Detail string
	Status             int
	Reaction, State    string
	Version            int64 `json:",string"`
}

// details converts the problem's members to the error details that the RPC protocols use.
func (p problem) details() []proto.Message {
	switch strings.TrimPrefix(p.Type, "urn:likewise:problem:") {
	case "version-mismatch":
		reaction := likewisev1.Reaction(likewisev1.Reaction_value[p.Reaction])
		return []proto.Message{&likewisev1.VersionMismatch{Reaction: reaction, Version: p.Version}}
	case "video-not-active":
		return []proto.Message{&likewisev1.VideoNotActive{State: likewisev1.VideoState(likewisev1.VideoState_value[p.State])}}
	case "idempotency-key-reused":
		return []proto.Message{&likewisev1.IdempotencyKeyReused{}}
	default:
		return nil
	}
}
