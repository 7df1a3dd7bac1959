// SPDX-License-Identifier: Apache-2.0

// The steps and checks that the tests on a fake cluster share.

package firn

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing/synctest"
	"time"
)

func (n *fakeNetwork) must(err error) {
	n.Helper()
	if err != nil {
		n.Fatal(err)
	}
}

// wantError requires all these kinds, and no unknown outcome unless that is one of them.
func (n *fakeNetwork) wantError(err error, kinds ...error) {
	n.Helper()
	for _, kind := range kinds {
		if !errors.Is(err, kind) {
			n.Fatalf("the error is %v, want %v", err, kind)
		}
	}
	if errors.Is(err, ErrUnknownOutcome) && !errors.Is(errors.Join(kinds...), ErrUnknownOutcome) {
		n.Fatalf("the outcome is unknown: %v", err)
	}
}

func (n *fakeNetwork) wantText(err error, text string) {
	n.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		n.Fatalf("the error is %v, want one with %q", err, text)
	}
}

func (n *fakeNetwork) wantCount(what string, got, want int) {
	n.Helper()
	if got != want {
		n.Fatalf("%s: %d, want %d", what, got, want)
	}
}

// wantApplied checks how often each key was incremented.
func (n *fakeNetwork) wantApplied(times int, keys ...string) {
	n.Helper()
	for _, key := range keys {
		n.wantCount("increments of "+key, int(locked(n, func() int64 { return n.cluster.counters[key] })), times)
	}
}

// wantOutcome settles the write that has failed with err.
func (n *fakeNetwork) wantOutcome(db *DB, err error, want Outcome) {
	n.Helper()
	n.wantError(err, ErrUnknownOutcome)
	if got, err := db.Settle(n.Context(), err.(*Error).WriteID); got != want || err != nil {
		n.Fatalf("Settle returns %v and %v, want %v", got, err, want)
	}
}

// wantWithin requires that the step succeeds in that time on the bubble's clock.
func (n *fakeNetwork) wantWithin(limit time.Duration, step func() error) {
	n.Helper()
	began := time.Now()
	n.must(step())
	if took := time.Since(began); took > limit {
		n.Fatalf("the step has taken %v, want at most %v", took, limit)
	}
}

func (n *fakeNetwork) within(timeout time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(n.Context(), timeout)
	n.Cleanup(cancel)
	return ctx
}

func (n *fakeNetwork) add(db *DB, key string) error { return db.Add(n.Context(), key, 1) }

func (n *fakeNetwork) get(db *DB, key string) error {
	_, err := db.Get(n.Context(), key)
	return err
}

// together runs a job for each key, and returns their errors. It keeps the queue from gathering
// until all jobs wait, which a busy program achieves by chance.
func together(db *DB, keys []string, job func(key string) error) []error {
	q := &db.client.queue
	q.mu.Lock()
	q.isGathering = true
	q.mu.Unlock()
	errs := make([]error, len(keys))
	var jobs sync.WaitGroup
	for i, key := range keys {
		jobs.Go(func() { errs[i] = job(key) })
	}
	synctest.Wait()
	go q.gather()
	jobs.Wait()
	return errs
}

func (n *fakeNetwork) addTogether(db *DB, keys ...string) error {
	return errors.Join(together(db, keys, func(key string) error { return n.add(db, key) })...)
}
