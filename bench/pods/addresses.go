// SPDX-License-Identifier: Apache-2.0

// Loopback ports that stay reserved for a member while it is down.

package main

import (
	"fmt"
	"syscall"
)

type addresses struct{ etcd, native, peer string }

// By data directory. Members start one at a time.
var reserved = map[string]addresses{}

func addressesOf(directory string) (a addresses, err error) {
	if known, ok := reserved[directory]; ok {
		return known, nil
	}
	for _, address := range []*string{&a.etcd, &a.native, &a.peer} {
		if *address, err = reserveAddress(); err != nil {
			return a, fmt.Errorf("reserve a port: %w", err)
		}
	}
	reserved[directory] = a
	return a, nil
}

// reserveAddress binds a socket that never listens and is never closed. Linux then does not hand
// out its port as a free one, but lets a server with SO_REUSEADDR listen on it.
func reserveAddress() (string, error) {
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return "", err
	}
	if err := syscall.SetsockoptInt(socket, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1); err != nil {
		return "", err
	}
	if err := syscall.Bind(socket, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		return "", err
	}
	bound, err := syscall.Getsockname(socket)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("127.0.0.1:%d", bound.(*syscall.SockaddrInet4).Port), nil
}
