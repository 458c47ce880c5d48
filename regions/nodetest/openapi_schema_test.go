package nodetest

import (
	"encoding/json"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/proto/openapi"
)

// openapiDocument holds the parts of the OpenAPI document that the tests check.
type openapiDocument struct {
	Paths      map[string]map[string]openapiOperation
	Components struct {
		Schemas   map[string]*openapiSchema
		Responses map[string]openapiResponse
		Headers   map[string]openapiHeader
	}
}

type openapiOperation struct {
	OperationID string
	RequestBody *struct {
		Content map[string]struct{ Schema *openapiSchema }
	}
	Responses map[string]openapiResponse

	method, path string // set by operations
}

type openapiResponse struct {
	Ref     string `json:"$ref"`
	Headers map[string]openapiHeader
	Content map[string]struct{ Schema *openapiSchema }
}

type openapiHeader struct {
	Ref      string `json:"$ref"`
	Required bool
	Schema   *openapiSchema
}

type openapiSchema struct {
	Ref                  string `json:"$ref"`
	Type                 string
	AllOf                []*openapiSchema
	Properties           map[string]*openapiSchema
	AdditionalProperties *bool
	Required             []string
	Items                *openapiSchema
	Enum                 []any
	Pattern              string
	MinItems, MaxItems   int
	MaxLength            int
}

func readOpenAPI(tb testing.TB) *openapiDocument {
	tb.Helper()
	doc := new(openapiDocument)
	require.NoError(tb, json.Unmarshal(openapi.JSON, doc))
	return doc
}

// operations returns the operations of all RPCs, with sample ids in their paths.
func (doc *openapiDocument) operations() (ops []openapiOperation) {
	for template, item := range doc.Paths {
		if template == "/v1/visitors" { // no RPC serves this path
			continue
		}
		for method, op := range item {
			op.method, op.path = strings.ToUpper(method), strings.NewReplacer("{videoId}", "cat", "{userId}", "bob").Replace(template)
			ops = append(ops, op)
		}
	}
	return ops
}

// requireDocumented requires that the document describes the status, headers and body of a response.
func (doc *openapiDocument) requireDocumented(t *testing.T, op openapiOperation, got answer) {
	t.Helper()
	documented, ok := op.Responses[strconv.Itoa(got.Status)]
	require.True(t, ok, "%s: the status %d is not in the document: %s", op.OperationID, got.Status, got.Raw)
	if documented.Ref != "" {
		documented = doc.Components.Responses[path.Base(documented.Ref)]
	}
	for name, header := range documented.Headers {
		if header.Ref != "" {
			header = doc.Components.Headers[path.Base(header.Ref)]
		}
		value := got.Header.Get(name)
		if value == "" {
			require.False(t, header.Required, "%s: the status %d lacks the header %s", op.OperationID, got.Status, name)
			continue
		}
		require.Empty(t, doc.check(header.Schema, value, name))
	}
	if len(documented.Content) == 0 {
		require.Empty(t, got.Raw)
		return
	}
	content, ok := documented.Content[got.Header.Get("Content-Type")]
	require.True(t, ok, "%s: %s", op.OperationID, got.Header.Get("Content-Type"))
	require.NotNil(t, got.Body, "%s: the body is not a JSON object: %s", op.OperationID, got.Raw)
	require.Empty(t, doc.check(content.Schema, got.Body, op.OperationID))
}

// check describes the first mismatch between value and schema, or returns "". A property of value that is missing from
// the schema is also a mismatch. This catches fields that the OpenAPI document omits.
func (doc *openapiDocument) check(schema *openapiSchema, value any, location string) string {
	if schema.Ref != "" {
		return doc.check(doc.Components.Schemas[path.Base(schema.Ref)], value, location)
	}
	for _, part := range schema.AllOf {
		if mismatch := doc.check(part, value, location); mismatch != "" {
			return mismatch
		}
	}
	if len(schema.AllOf) > 0 && schema.Type == "" {
		return ""
	}
	if len(schema.Enum) > 0 && !slices.Contains(schema.Enum, value) {
		return fmt.Sprintf("%s: %v is not one of %v", location, value, schema.Enum)
	}
	switch typed := value.(type) {
	case map[string]any:
		return doc.checkObject(schema, typed, location)
	case []any:
		if schema.Type != "array" || len(typed) < schema.MinItems || schema.MaxItems > 0 && len(typed) > schema.MaxItems {
			return location + ": is an array, or has too few or too many items"
		}
		for i, item := range typed {
			if mismatch := doc.check(schema.Items, item, fmt.Sprintf("%s[%d]", location, i)); mismatch != "" {
				return mismatch
			}
		}
	case string:
		if schema.Type != "string" || !regexp.MustCompile(schema.Pattern).MatchString(typed) || schema.MaxLength > 0 && len(typed) > schema.MaxLength {
			return fmt.Sprintf("%s: %q does not match the schema", location, typed)
		}
	case float64:
		if schema.Type != "integer" {
			return location + ": is a number"
		}
	case bool:
		if schema.Type != "boolean" {
			return location + ": is a boolean"
		}
	case nil:
		return location + ": is null"
	}
	return ""
}

func (doc *openapiDocument) checkObject(schema *openapiSchema, value map[string]any, location string) string {
	if schema.Type != "object" {
		return location + ": is an object"
	}
	for _, name := range schema.Required {
		if _, ok := value[name]; !ok {
			return location + "." + name + ": is missing"
		}
	}
	for name, one := range value {
		property := schema.Properties[name]
		if property == nil {
			if schema.AdditionalProperties != nil && *schema.AdditionalProperties {
				continue
			}
			return location + "." + name + ": is unknown"
		}
		if mismatch := doc.check(property, one, location+"."+name); mismatch != "" {
			return mismatch
		}
	}
	return ""
}
