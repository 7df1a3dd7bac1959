// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package firntest

import "os/exec"

// Only Linux can end a process with its parent.
func dieWithParent(*exec.Cmd) {}
