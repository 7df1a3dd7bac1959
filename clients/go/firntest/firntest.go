// SPDX-License-Identifier: Apache-2.0

// Package firntest starts a real Firn server for a test.
//
//	func TestCheckout(t *testing.T) {
//		db := firntest.Open(t)
//		…
//	}
//
// It runs the program firn from PATH, or the one that the environment variable FIRN_PROGRAM names.
// Each server has its own folder and ports, so tests may run in parallel.
package firntest

import (
	"cmp"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"firn.example/firn"
)

// Open starts an empty server, and returns a database on it that keeps its changes. Both end with
// the test.
func Open(t testing.TB) *firn.DB {
	t.Helper()
	db, err := firn.Open(t.Context(), Start(t), firn.KeepChanges(time.Hour))
	if err != nil {
		t.Fatalf("firntest: %v", err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return db
}

// Start starts an empty server on the loopback interface, and returns its URL. It passes the
// arguments on to "firn serve", as in Start(t, "--value-max", "1MiB"). The server and its data end
// with the test. If the test fails, its output has the server's log.
//
// If the arguments turn TLS on, change the URL's scheme to firns.
func Start(t testing.TB, arguments ...string) string {
	t.Helper()
	folder := t.TempDir()
	readyFile, logFile := filepath.Join(folder, "ready"), filepath.Join(folder, "log")
	log, err := os.Create(logFile)
	if err != nil {
		t.Fatalf("firntest: %v", err)
	}
	defer log.Close()

	server := exec.Command(cmp.Or(os.Getenv("FIRN_PROGRAM"), "firn"), append([]string{"serve"}, arguments...)...)
	server.Stdout, server.Stderr = log, log
	// The developer's own settings could join the server to a real cluster. Arguments override these.
	server.Env = append(slices.DeleteFunc(os.Environ(), func(each string) bool { return strings.HasPrefix(each, "FIRN_") }),
		"FIRN_DATA="+filepath.Join(folder, "data"), "FIRN_READY_FILE="+readyFile, "FIRN_LISTEN=127.0.0.1:0",
		"FIRN_PEER_LISTEN=127.0.0.1:0", "FIRN_HTTP_LISTEN=127.0.0.1:0", "FIRN_DURABILITY=process")
	dieWithParent(server)
	started, exited := make(chan error), make(chan struct{})
	go func() {
		defer close(exited)
		runtime.LockOSThread() // The kernel takes the end of this thread for that of the parent.
		defer runtime.UnlockOSThread()
		err := server.Start()
		if started <- err; err == nil {
			_ = server.Wait()
		}
	}()
	if err := <-started; err != nil {
		t.Fatalf("firntest: %v: install Firn, or set FIRN_PROGRAM to the path of the program firn", err)
	}
	t.Cleanup(func() {
		_ = server.Process.Kill()
		<-exited
		if text, err := os.ReadFile(logFile); err == nil && t.Failed() {
			t.Logf("firntest: the server's log:\n%s", text)
		}
	})

	for timeout := time.After(time.Minute); ; {
		var addresses struct{ Client string }
		if text, err := os.ReadFile(readyFile); err == nil && json.Unmarshal(text, &addresses) == nil {
			if socket, isUnix := strings.CutPrefix(addresses.Client, "unix://"); isUnix {
				return "firn+unix://" + socket
			}
			return "firn://" + addresses.Client
		}
		select {
		case <-exited:
			t.Fatalf("firntest: the server has ended with %v", server.ProcessState)
		case <-timeout:
			t.Fatal("firntest: the server is not ready after a minute")
		case <-time.After(5 * time.Millisecond):
		}
	}
}
