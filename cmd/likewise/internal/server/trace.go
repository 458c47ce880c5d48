package server

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"os"
	"strings"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.uber.org/zap"

	"likewise/cmd/likewise/internal/cli"
	"likewise/storage/failurelog"
)

// traceFlushTimeout limits how long an unreachable collector delays the node's exit.
const traceFlushTimeout = 2 * time.Second

// tracingEnabled reports whether the OTEL_* variables ask for traces. It refuses settings with which the exporter
// would start, but deliver nothing.
func tracingEnabled(getenv func(string) string) (bool, error) {
	lookUp := func(suffix string) (name, value string) {
		name = "OTEL_EXPORTER_OTLP_TRACES_" + suffix
		if getenv(name) == "" {
			name = "OTEL_EXPORTER_OTLP_" + suffix
		}
		return name, getenv(name)
	}

	exporter := strings.ToLower(getenv("OTEL_TRACES_EXPORTER"))
	endpointName, endpoint := lookUp("ENDPOINT")
	protocolName, protocol := lookUp("PROTOCOL")
	parsed, err := url.Parse(cmp.Or(endpoint, "http://localhost:4318"))

	switch {
	case strings.EqualFold(getenv("OTEL_SDK_DISABLED"), "true"), exporter == "none", exporter == "" && endpoint == "":
		return false, nil
	case exporter != "" && exporter != "otlp":
		return false, fmt.Errorf("OTEL_TRACES_EXPORTER: want otlp or none, have %q", exporter)
	case protocol != "" && protocol != "http/protobuf":
		return false, fmt.Errorf("%s: want http/protobuf, which collectors accept on port 4318, have %q", protocolName, protocol)
	case err != nil || parsed.Host == "" || parsed.Scheme != "http" && parsed.Scheme != "https":
		return false, fmt.Errorf("%s: want a URL such as http://collector:4318", endpointName)
	default:
		return true, nil
	}
}

// openTraces starts the export of traces, if the environment asks for it. The SDK reads the other OTEL_* variables.
func (n *node) openTraces(ctx context.Context) error {
	enabled, err := tracingEnabled(os.Getenv)
	if err != nil {
		return cli.WithStatus(cli.StatusUsage, err)
	}
	if !enabled {
		return nil
	}

	service, err := resource.New(ctx, resource.WithAttributes(
		attribute.String("service.name", "likewise"),
		attribute.String("service.version", cli.BinaryVersion()),
		attribute.String("service.instance.id", n.cfg.Server.Node),
		attribute.String("cloud.region", string(n.cfg.Server.Region)),
	), resource.WithFromEnv())
	if err != nil {
		return cli.WithStatus(cli.StatusUsage, fmt.Errorf("OTEL_RESOURCE_ATTRIBUTES: %w", err))
	}

	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) { n.log.Warn("OpenTelemetry reported an error", zap.Error(err)) }))
	exporter, err := otlptracehttp.New(ctx)
	if err != nil {
		return fmt.Errorf("create the exporter of traces: %w", err)
	}

	failures := failurelog.New(n.log, "cannot export traces", "exporting traces works again")
	n.traces = sdktrace.NewTracerProvider(sdktrace.WithBatcher(loggingExporter{exporter, failures}), sdktrace.WithResource(service))
	return nil
}

// loggingExporter logs failed exports itself, because the SDK would report each failure, and no recovery.
type loggingExporter struct {
	sdktrace.SpanExporter

	failures *failurelog.Log
}

func (e loggingExporter) ExportSpans(ctx context.Context, spans []sdktrace.ReadOnlySpan) error {
	e.failures.Record(e.SpanExporter.ExportSpans(ctx, spans))
	return nil
}

// flushTraces exports the remaining spans, and stops the export.
func (n *node) flushTraces(ctx context.Context) {
	if n.traces == nil {
		return
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), traceFlushTimeout)
	defer cancel()

	if err := n.traces.Shutdown(ctx); err != nil {
		n.log.Warn("could not export the last traces", zap.Error(err))
	}
}
