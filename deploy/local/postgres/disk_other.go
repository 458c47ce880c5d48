//go:build !linux

package postgres

import "errors"

var errNeedsLinux = errors.New("Options.DiskSize needs Linux")

func mountDisk(string, int64) error { return errNeedsLinux }
func unmountDisk(string)            {}
func fillDisk(string) error         { return errNeedsLinux }
