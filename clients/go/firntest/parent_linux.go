// SPDX-License-Identifier: Apache-2.0

package firntest

import (
	"os/exec"
	"syscall"
)

// dieWithParent covers a test that panics or times out, and so runs no cleanup.
func dieWithParent(server *exec.Cmd) {
	server.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
}
