package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"
)

// The exit statuses.
const (
	StatusOK         = 0
	StatusRefused    = 1 // a node refused a request, or a check found a difference
	StatusUsage      = 2
	StatusFailed     = 3 // any other error
	StatusBrokenPipe = 128 + int(syscall.SIGPIPE)
)

type statusError struct {
	error
	status int
}

func (e statusError) Unwrap() error { return e.error }

// WithStatus gives err an exit status. It returns nil if err is nil.
func WithStatus(status int, err error) error {
	if err == nil {
		return nil
	}
	return statusError{err, status}
}

// StatusOf returns the exit status for err.
func StatusOf(err error) int {
	if err == nil {
		return StatusOK
	}
	if marked, ok := errors.AsType[statusError](err); ok {
		return marked.status
	}
	return StatusFailed
}

// Usagef returns an error with [StatusUsage]. Errors of a Validate method get that status anyway.
func Usagef(format string, args ...any) error {
	return WithStatus(StatusUsage, fmt.Errorf(format, args...))
}

// FlagError is an error that the operator can correct by changing a flag.
type FlagError struct {
	Flag string // without dashes
	Err  error
}

func (e *FlagError) Error() string { return "--" + e.Flag + ": " + e.Err.Error() }
func (e *FlagError) Unwrap() error { return e.Err }

// FlagErrorf returns a [FlagError]. It sets no exit status.
func FlagErrorf(flag, format string, args ...any) error {
	return &FlagError{flag, fmt.Errorf(format, args...)}
}

// WrapFlag turns err into a [FlagError]. It returns nil if err is nil.
func WrapFlag(flag string, err error) error {
	if err == nil {
		return nil
	}
	return &FlagError{flag, err}
}

// CheckRange returns a [FlagError] unless value is between least and most, inclusive.
func CheckRange[T cmp.Ordered](flag string, value, least, most T) error {
	if value >= least && value <= most {
		return nil
	}
	return FlagErrorf(flag, "want %v to %v, have %v", least, most, value)
}

// isBrokenPipe reports whether err means that the reader of out has exited, as head does.
func isBrokenPipe(out io.Writer, err error) bool {
	file, isFile := out.(*os.File)
	write, failed := errors.AsType[*fs.PathError](err)
	return isFile && failed && write.Path == file.Name() && errors.Is(write, syscall.EPIPE)
}
