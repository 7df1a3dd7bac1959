// SPDX-License-Identifier: Apache-2.0

// Delays the syncs of a child process with a seccomp filter. etcd makes its system calls without
// libc, so a preloaded module cannot, and strace would slow other calls too.

package main

import (
	"fmt"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const syncDelay = 2 * time.Millisecond

// slowDownSyncs affects the calling thread, which must be locked, and the processes that it starts.
func slowDownSyncs() error {
	const isEqual, finish = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, unix.BPF_RET | unix.BPF_K
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // The number of the call.
		{Code: isEqual, K: unix.SYS_FSYNC, Jt: 2},
		{Code: isEqual, K: unix.SYS_FDATASYNC, Jt: 1},
		{Code: finish, K: unix.SECCOMP_RET_ALLOW},
		{Code: finish, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("cannot slow down syncs: %w", err)
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	listener, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER,
		unix.SECCOMP_FILTER_FLAG_NEW_LISTENER|unix.SECCOMP_FILTER_FLAG_SPEC_ALLOW,
		uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return fmt.Errorf("cannot slow down syncs, which needs Linux 5.8: seccomp: %w", errno)
	}
	go delaySyncs(listener)
	return nil
}

// delaySyncs returns once no thread has the filter any more.
func delaySyncs(listener uintptr) {
	defer unix.Close(int(listener))
	for {
		events := []unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}}
		if _, err := unix.Poll(events, -1); err != nil {
			continue
		}
		if events[0].Revents&unix.POLLIN == 0 {
			return
		}
		var call [10]uint64 // struct seccomp_notif, which begins with an ID.
		if _, _, errno := unix.Syscall(unix.SYS_IOCTL, listener, unix.SECCOMP_IOCTL_NOTIF_RECV,
			uintptr(unsafe.Pointer(&call))); errno == 0 {
			go continueLater(listener, call[0])
		}
	}
}

func continueLater(listener uintptr, id uint64) {
	// time.Sleep may take a millisecond too long.
	for left := unix.NsecToTimespec(syncDelay.Nanoseconds()); unix.Nanosleep(&left, &left) != nil; {
	}
	response := struct {
		id, result   uint64
		errno, flags uint32
	}{id: id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
	// Fails only if the caller was interrupted or killed.
	unix.Syscall(unix.SYS_IOCTL, listener, unix.SECCOMP_IOCTL_NOTIF_SEND,
		uintptr(unsafe.Pointer(&response)))
}
