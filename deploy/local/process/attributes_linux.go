package process

import (
	"cmp"
	"syscall"
)

func attributes(spec Spec) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Credential: spec.User, Pdeathsig: cmp.Or(spec.OrphanSignal, syscall.SIGKILL)}
}
