package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTracingEnabled(t *testing.T) {
	t.Parallel()
	const endpoint = "OTEL_EXPORTER_OTLP_ENDPOINT=http://collector:4318 "
	for environment, want := range map[string]string{
		"OTEL_SERVICE_NAME=likes":                                        "false <nil>",
		"OTEL_TRACES_EXPORTER=otlp":                                      "true <nil>",
		"OTEL_EXPORTER_OTLP_TRACES_ENDPOINT=https://collector/v1/traces": "true <nil>",
		"OTEL_EXPORTER_OTLP_ENDPOINT=collector:4318":                     "false OTEL_EXPORTER_OTLP_ENDPOINT: want a URL",

		endpoint:                                      "true <nil>",
		endpoint + "OTEL_SDK_DISABLED=TRUE":           "false <nil>",
		endpoint + "OTEL_TRACES_EXPORTER=none":        "false <nil>",
		endpoint + "OTEL_TRACES_EXPORTER=zipkin":      "false OTEL_TRACES_EXPORTER: want otlp or none",
		endpoint + "OTEL_EXPORTER_OTLP_PROTOCOL=grpc": "false OTEL_EXPORTER_OTLP_PROTOCOL: want http/protobuf",
	} {
		variables := map[string]string{}
		for variable := range strings.FieldsSeq(environment) {
			name, value, _ := strings.Cut(variable, "=")
			variables[name] = value
		}
		require.Contains(t, fmt.Sprint(tracingEnabled(func(name string) string { return variables[name] })), want, environment)
	}
}
