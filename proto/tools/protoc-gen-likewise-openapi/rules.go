package main

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"buf.build/gen/go/bufbuild/protovalidate/protocolbuffers/go/buf/validate"
	"github.com/getkin/kin-openapi/openapi3"
	"google.golang.org/protobuf/compiler/protogen"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

func rulesOf(field *protogen.Field) *validate.FieldRules {
	rules, _ := proto.GetExtension(field.Desc.Options(), validate.E_Field).(*validate.FieldRules)
	return rules
}

// constrain copies a field's protovalidate rules to its schema. An unsupported CEL rule is an error,
// because the document would otherwise allow requests that a node rejects.
func constrain(schema *openapi3.Schema, field *protogen.Field) error {
	if field == nil {
		return fmt.Errorf("the request has no field for the schema %q", schema.Title)
	}

	rules := rulesOf(field)
	for _, rule := range rules.GetCel() {
		if err := constrainCEL(schema, rule.GetExpression()); err != nil {
			return fmt.Errorf("%s: %w", field.Desc.Name(), err)
		}
	}
	for _, rule := range rules.GetRepeated().GetItems().GetCel() {
		if err := constrainCEL(schema.Items.Value, rule.GetExpression()); err != nil {
			return fmt.Errorf("%s: %w", field.Desc.Name(), err)
		}
	}

	if rules.GetString().HasMaxLen() {
		schema.MaxLength = new(rules.GetString().GetMaxLen())
	}

	// This API uses the rule gte only with the bound 0, so these patterns only forbid a minus sign.
	switch {
	case field.Desc.Kind() == protoreflect.Int64Kind && rules.GetInt64().HasGte():
		schema.Pattern = "^[0-9]{1,19}$"
	case rules.GetDuration().HasGte():
		schema.Pattern = strings.Replace(schema.Pattern, "-?", "", 1)
	}
	return nil
}

var (
	matches = regexp.MustCompile(`^this\.matches\('(.*)'\)(?: && bytes\(this\)\.size\(\) <= [0-9]+)?$`) // a schema cannot count bytes
	sizes   = regexp.MustCompile(`^this\.size\(\) >= ([0-9]+) && this\.size\(\) <= ([0-9]+)$`)
	atMost  = regexp.MustCompile(`^this >= 0 && this <= ([0-9]+)$`)
	zeroOr  = regexp.MustCompile(`^this == 0 \|\| this >= ([0-9]+) && this <= ([0-9]+)$`)
	words   = regexp.MustCompile(`^this in \['(.*)'\]$`)
	numbers = regexp.MustCompile(`^this in \[[0-9, ]+\]$`)
)

// constrainCEL translates a CEL rule to constraints of a schema. It supports only the six forms of rule that this API uses.
func constrainCEL(schema *openapi3.Schema, rule string) error {
	if found := matches.FindStringSubmatch(rule); found != nil {
		schema.Pattern = strings.ReplaceAll(found[1], `\\`, `\`)
		return nil
	}

	if found := words.FindStringSubmatch(rule); found != nil {
		for word := range strings.SplitSeq(found[1], "', '") {
			schema.Enum = append(schema.Enum, word)
		}
		return nil
	}

	if found := atMost.FindStringSubmatch(rule); found != nil {
		most, _ := strconv.ParseFloat(found[1], 64) // the regular expression matched only digits
		schema.WithMin(0).WithMax(most)
		return nil
	}

	if found := zeroOr.FindStringSubmatch(rule); found != nil { // a client omits the parameter instead of sending 0
		least, _ := strconv.ParseFloat(found[1], 64) // the regular expression matched only digits
		most, _ := strconv.ParseFloat(found[2], 64)
		schema.WithMin(least).WithMax(most)
		return nil
	}

	if found := sizes.FindStringSubmatch(rule); found != nil {
		least, _ := strconv.ParseUint(found[1], 10, 64) // the regular expression matched only digits
		most, _ := strconv.ParseUint(found[2], 10, 64)
		schema.MinItems = least
		schema.MaxItems = &most
		return nil
	}

	if numbers.MatchString(rule) && len(schema.Enum) > 0 {
		return nil // the schema already lists the enum's values
	}
	return fmt.Errorf("the CEL rule %q has an unsupported form", rule)
}

// isRequired reports whether a rule rejects the field's zero value, so that a request must set the field.
func isRequired(field *protogen.Field) bool {
	for _, rule := range rulesOf(field).GetCel() {
		if text := rule.GetExpression(); atMost.MatchString(text) || zeroOr.MatchString(text) || strings.HasPrefix(text, "this in [0,") {
			continue // the rule allows 0
		}

		found := matches.FindStringSubmatch(rule.GetExpression())
		if found == nil {
			return true // the other forms of rule reject the zero value
		}

		pattern, err := regexp.Compile(strings.ReplaceAll(found[1], `\\`, `\`))
		if err != nil || !pattern.MatchString("") {
			return true
		}
	}
	return false
}
