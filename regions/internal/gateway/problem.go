package gateway

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"buf.build/gen/go/bufbuild/protovalidate/protocolbuffers/go/buf/validate"
	"buf.build/go/protovalidate"
	"connectrpc.com/connect"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/internal/rpc"
)

// These variables define the error responses for mistakes in HTTP itself, such as a wrong path or method. Package rpc
// defines all other error responses.
//
//nolint:gochecknoglobals // never modified
var (
	problemNotFound  = httpProblem(connect.CodeNotFound, http.StatusNotFound, "not-found", "There is nothing here")
	problemNotServed = httpProblem(connect.CodeUnimplemented, http.StatusNotFound, problemNotFound.Slug, problemNotFound.Title)

	problemMethod = httpProblem(connect.CodeInvalidArgument, http.StatusMethodNotAllowed,
		"method-not-allowed", "The path does not accept this method")
	problemTooLarge = httpProblem(connect.CodeInvalidArgument, http.StatusRequestEntityTooLarge,
		"too-large", "The request is too large")
	problemHeaders = httpProblem(connect.CodeInvalidArgument, http.StatusRequestHeaderFieldsTooLarge,
		problemTooLarge.Slug, problemTooLarge.Title)
	problemMediaType = httpProblem(connect.CodeInvalidArgument, http.StatusUnsupportedMediaType,
		"unsupported-media-type", "The body's format is not supported")

	tooLargeMessage = fmt.Sprintf("the request is larger than %d bytes: send a smaller one", MaxBodyBytes)
)

func httpProblem(code connect.Code, status int, slug, title string) rpc.Problem {
	return rpc.Problem{Code: code, Status: status, Slug: slug, Title: title}
}

func tooLarge() *connect.Error { return rpc.NewError(problemTooLarge, tooLargeMessage) }

func invalidf(format string, args ...any) *connect.Error {
	return rpc.NewError(rpc.ProblemInvalid, fmt.Sprintf(format, args...))
}

func malformedQuery() *connect.Error {
	return invalidf("the query is malformed: percent-encode its values as UTF-8, and separate them by &")
}

func repeatedParameter(name string) *connect.Error {
	return invalidf("the query parameter %q appears twice: send it once", name)
}

// methodNotAllowed returns the error for status 405, and lists the accepted HTTP methods in the Allow header.
func methodNotAllowed(w http.ResponseWriter, allow string) *connect.Error {
	w.Header().Set("Allow", allow)
	return rpc.NewError(problemMethod, "this path accepts "+allow)
}

// problemBody is the body of a REST error, in the format of RFC 9457.
type problemBody struct {
	Type       string      `json:"type"`
	Title      string      `json:"title"`
	Status     int         `json:"status"`
	Detail     string      `json:"detail"`
	Code       string      `json:"code"`
	RequestID  string      `json:"requestId"`
	Reaction   string      `json:"reaction,omitempty"`
	Version    string      `json:"version,omitempty"`
	State      string      `json:"state,omitempty"`
	Limit      string      `json:"limit,omitempty"`
	OldestTime *time.Time  `json:"oldestTime,omitempty"`
	AsOf       *time.Time  `json:"asOf,omitempty"`
	Violations []violation `json:"violations,omitempty"`
}

type violation struct {
	Field   string `json:"field"`
	Message string `json:"message"`
}

// writeProblem writes err as a REST error. The metadata of err becomes response headers.
func writeProblem(w http.ResponseWriter, err *connect.Error) {
	problem := newProblemBody(err)
	var body bytes.Buffer
	enc := json.NewEncoder(&body)
	enc.SetEscapeHTML(false) // keeps "<" and "&" readable
	_ = enc.Encode(problem)  // strings, numbers and the database's times cannot fail

	header := w.Header()
	for name, values := range err.Meta() {
		header[http.CanonicalHeaderKey(name)] = values
	}
	header.Set(rpc.RequestIDHeader, problem.RequestID)
	header.Set("Content-Type", "application/problem+json")
	header.Set("Content-Length", strconv.Itoa(body.Len()))

	w.WriteHeader(problem.Status)
	_, _ = w.Write(body.Bytes()) // fails only if the client has disconnected
}

func newProblemBody(err *connect.Error) problemBody {
	problem := rpc.ProblemOf(err)
	body := problemBody{
		Type:      "urn:likewise:problem:" + problem.Slug,
		Title:     problem.Title,
		Status:    problem.Status,
		Detail:    err.Message(),
		Code:      err.Code().String(),
		RequestID: err.Meta().Get(rpc.RequestIDHeader),
	}
	if body.RequestID == "" { // the request did not reach the interceptors
		body.RequestID = rpc.NewRequestID()
	}

	for _, encoded := range err.Details() {
		message, _ := encoded.Value() // a detail that cannot be decoded matches no case
		switch detail := message.(type) {
		case *likewisev1.VersionMismatch:
			body.Reaction = detail.GetReaction().String()
			body.Version = strconv.FormatInt(detail.GetVersion(), 10)
		case *likewisev1.VideoNotActive:
			body.State = detail.GetState().String()
		case *likewisev1.LimitExceeded:
			body.Limit = detail.GetLimit()
		case *likewisev1.CursorExpired:
			body.OldestTime = new(detail.GetOldestTime().AsTime())
		case *likewisev1.CursorRewound:
			body.AsOf = new(detail.GetAsOf().AsTime())
		case *validate.Violations:
			for _, v := range detail.GetViolations() {
				body.Violations = append(body.Violations, violation{Field: jsonPath(v.GetField()), Message: v.GetMessage()})
			}

			// The validator's message names fields as the .proto file does (video_id). Rewrite the message with the JSON
			// names (videoId), which REST clients know.
			if body.Detail == rpc.DescribeViolations(detail, protovalidate.FieldPathString) {
				body.Detail = rpc.DescribeViolations(detail, jsonPath)
			}
		}
	}
	return body
}

// jsonPath formats a field path with JSON names: video_ids[3] becomes videoIds[3].
func jsonPath(path *validate.FieldPath) string {
	words := strings.Split(protovalidate.FieldPathString(path), "_")
	for i, word := range words {
		if i > 0 && word != "" {
			words[i] = strings.ToUpper(word[:1]) + word[1:]
		}
	}
	return strings.Join(words, "")
}
