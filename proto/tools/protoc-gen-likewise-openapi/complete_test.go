package main

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
)

func load(t *testing.T, data []byte) *openapi3.T {
	t.Helper()
	doc, err := openapi3.NewLoader().LoadFromData(data)
	if err != nil {
		t.Fatal(err)
	}
	return doc
}

func readDocument(t *testing.T) []byte {
	t.Helper()
	data, err := os.ReadFile("../../openapi/openapi.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func TestDocumentIsValid(t *testing.T) {
	if err := load(t, readDocument(t)).Validate(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func TestDocumentHasHeadersErrorsAndSecurity(t *testing.T) {
	doc := load(t, readDocument(t))
	put := doc.Paths.Value("/v1/videos/{videoId}/reaction").Put
	body := put.RequestBody.Value.Content["application/json"].Schema.Value
	if body.Properties["videoId"] != nil || *body.AdditionalProperties.Has {
		t.Error("the body has a field of the path, or allows unknown fields")
	}
	for _, header := range []string{"Idempotency-Key", "If-Match", "If-None-Match"} {
		if put.Parameters.GetByInAndName("header", header) == nil {
			t.Errorf("a write has no header %s", header)
		}
	}
	for _, status := range []string{"409", "410", "412", "413", "415", "422"} {
		response := put.Responses.Value(status)
		if response == nil || response.Value.Content["application/problem+json"] == nil {
			t.Errorf("a write has no error response %s", status)
		}
	}
	if counts := doc.Paths.Value("/v1/videos/{videoId}/reaction-counts").Get; len(*counts.Security) != 2 {
		t.Error("the token must be optional for counts")
	}
	for name, schema := range doc.Components.Schemas {
		for field, property := range schema.Value.Properties {
			for _, value := range property.Value.Enum {
				if strings.HasSuffix(fmt.Sprint(value), "_UNSPECIFIED") {
					t.Errorf("%s.%s allows the zero value %s", name, field, value)
				}
			}
		}
	}
}

func TestDocumentHasOptionalPageSize(t *testing.T) {
	list := load(t, readDocument(t)).Paths.Value("/v1/me/reactions").Get
	if list.Parameters.GetByInAndName("query", "pageSize").Required {
		t.Error("pageSize is required, although it has a default")
	}
}

func TestConstrainCEL(t *testing.T) {
	enum := func() *openapi3.Schema { return &openapi3.Schema{Enum: []any{"A"}} }
	for rule, check := range map[string]func(*openapi3.Schema) bool{
		`this.matches('^[a-z]{1,2}$')`:             func(s *openapi3.Schema) bool { return s.Pattern == `^[a-z]{1,2}$` },
		`this.matches('^[\\x21-\\x7e]*$')`:         func(s *openapi3.Schema) bool { return s.Pattern == `^[\x21-\x7e]*$` },
		`this.size() >= 1 && this.size() <= 100`:   func(s *openapi3.Schema) bool { return s.MinItems == 1 && *s.MaxItems == 100 },
		`this in ['like', 'none']`:                 func(s *openapi3.Schema) bool { return len(s.Enum) == 3 && s.Enum[2] == "none" },
		`this in [1, 2]`:                           func(s *openapi3.Schema) bool { return len(s.Enum) == 1 },
		`this == 0 || this >= 2 && this <= 9`:      func(s *openapi3.Schema) bool { return *s.Min == 2 && *s.Max == 9 },
		`this > 7`:                                 nil,
		`this.startsWith('a') && this.size() < 10`: nil,
	} {
		schema := enum()
		err := constrainCEL(schema, rule)
		if (err == nil) != (check != nil) {
			t.Errorf("%s: %v", rule, err)
			continue
		}
		if check != nil && !check(schema) {
			t.Errorf("%s: %+v", rule, schema)
		}
	}
}
