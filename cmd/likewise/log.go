package main

import (
	"io"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"likewise/regions"
)

// newLogger logs to w. The command line has validated format and level.
func newLogger(w io.Writer, format, level string) *zap.Logger {
	encoding := zap.NewProductionEncoderConfig()
	encoding.EncodeTime = zapcore.RFC3339NanoTimeEncoder
	encoder := zapcore.NewJSONEncoder(encoding)
	if format == "console" {
		encoding.EncodeLevel = zapcore.CapitalLevelEncoder
		encoder = zapcore.NewConsoleEncoder(encoding)
	}
	enabled, err := zapcore.ParseLevel(level)
	if err != nil {
		enabled = zapcore.InfoLevel
	}
	core := zapcore.NewCore(encoder, zapcore.Lock(zapcore.AddSync(w)), enabled)
	// Callers can make lines at will: of each message a hundred in a second, and
	// then one in a hundred.
	return zap.New(auditCore{Core: zapcore.NewSamplerWithOptions(core, time.Second, 100, 100), unsampled: core})
}

// auditCore sends the lines of regions.AuditLogger past the level and the sampler of Core.
type auditCore struct {
	zapcore.Core
	unsampled zapcore.Core
}

// With implements zapcore.Core.
func (c auditCore) With(fields []zapcore.Field) zapcore.Core {
	return auditCore{Core: c.Core.With(fields), unsampled: c.unsampled.With(fields)}
}

// Enabled implements zapcore.Core. Audit lines have the level info.
func (c auditCore) Enabled(level zapcore.Level) bool {
	return level >= zapcore.InfoLevel || c.Core.Enabled(level)
}

// Check implements zapcore.Core.
func (c auditCore) Check(entry zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if entry.LoggerName == regions.AuditLogger {
		return checked.AddCore(entry, c.unsampled)
	}
	return c.Core.Check(entry, checked)
}
