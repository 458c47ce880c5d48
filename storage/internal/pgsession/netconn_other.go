//go:build !linux

package pgsession

import "syscall"

// setUserTimeout does nothing, because only Linux has TCP_USER_TIMEOUT. Statement timeouts
// then detect a server that stops acknowledging data.
func setUserTimeout(string, string, syscall.RawConn) error { return nil }
