// SPDX-License-Identifier: Apache-2.0

// What the tests on a real server share. They run the program that FIRN_PROGRAM names.

package firn_test

import (
	"errors"
	"log"
	"os"
	"slices"
	"strings"
	"testing"

	"firn.example/firn"
	"firn.example/firn/firntest"
)

// TestMain starts the server of the examples.
func TestMain(m *testing.M) {
	var run wholeRun
	defer func() {
		for _, cleanup := range slices.Backward(run.cleanups) {
			cleanup()
		}
	}()
	if err := os.Setenv("DATABASE_URL", firntest.Start(&run)); err != nil {
		log.Panic(err)
	}
	m.Run()
}

// A wholeRun is as much of a test as firntest needs.
type wholeRun struct {
	testing.TB
	cleanups []func()
}

func (r *wholeRun) Helper()                                {}
func (r *wholeRun) Failed() bool                           { return false }
func (r *wholeRun) Cleanup(cleanup func())                 { r.cleanups = append(r.cleanups, cleanup) }
func (r *wholeRun) Fatal(arguments ...any)                 { log.Panic(arguments...) }
func (r *wholeRun) Fatalf(format string, arguments ...any) { log.Panicf(format, arguments...) }

func (r *wholeRun) TempDir() string {
	folder, err := os.MkdirTemp("", "firn-examples")
	if err != nil {
		r.Fatal(err)
	}
	r.Cleanup(func() { _ = os.RemoveAll(folder) })
	return folder
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wantError also requires these parts in the error's text.
func wantError(t *testing.T, err, kind error, parts ...string) {
	t.Helper()
	if !errors.Is(err, kind) || slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(err.Error(), part) }) {
		t.Fatalf("the error is %v, want %v with %q", err, kind, parts)
	}
}

func errorOf[T any](_ T, err error) error { return err }

func wantValue(t *testing.T, r reader, key, want string) {
	t.Helper()
	if got, err := r.Get(t.Context(), key); string(got) != want || err != nil {
		t.Fatalf("%.20q has the value %.20q and %v, want %.20q", key, got, err, want)
	}
}

func open(t *testing.T, url string, options ...firn.Option) *firn.DB {
	t.Helper()
	db, err := firn.Open(t.Context(), url, options...)
	must(t, err)
	t.Cleanup(func() { _ = db.Close() })
	return db
}

func openKeyspace(t *testing.T, db *firn.DB, name string, expiry ...firn.Expiry) *firn.Keyspace {
	t.Helper()
	keyspace, err := db.OpenKeyspace(t.Context(), name, expiry...)
	must(t, err)
	return keyspace
}
