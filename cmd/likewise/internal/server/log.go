package server

import (
	"io"
	"sync"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"likewise/cmd/likewise/internal/cli"
	"likewise/regions"
)

// newLogger logs to w. The command line has validated format and level.
func newLogger(w io.Writer, format, level string) *zap.Logger {
	enabled, _ := zapcore.ParseLevel(level)

	core := cli.NewLogger(w, format, enabled).Core()
	// A client can cause any number of log lines. So each second, the sampler keeps the first 100 lines of a message,
	// and then one line in 100.
	return zap.New(auditCore{Core: zapcore.NewSamplerWithOptions(core, time.Second, 100, 100), unsampled: core})
}

// auditCore writes every line of regions.AuditLogger, regardless of the log level and the sampler.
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

// startupBuffer holds back the log until the node serves. So a node that cannot start prints only its error.
// It is safe for concurrent use.
type startupBuffer struct {
	mu      sync.Mutex
	out     io.Writer
	pending []byte // guarded by mu
	flushed bool   // guarded by mu
}

// Write implements io.Writer.
func (b *startupBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.flushed {
		return b.out.Write(p)
	}

	b.pending = append(b.pending, p...)
	return len(p), nil
}

// flush writes the pending lines, and ends the buffering.
func (b *startupBuffer) flush() {
	b.mu.Lock()
	defer b.mu.Unlock()

	if !b.flushed {
		_, _ = b.out.Write(b.pending) // the log is the only place to report a failure
		b.pending = nil
		b.flushed = true
	}
}
