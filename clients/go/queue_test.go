// SPDX-License-Identifier: Apache-2.0

package firn

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "firn.example/firn/firnv1"
)

func numberedKeys(count int, prefix string) (keys []string) {
	for i := range count {
		keys = append(keys, prefix+strconv.Itoa(i))
	}
	return keys
}

func TestConcurrentCallsShareOneExchange(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		db, keys := t.open(allMembers), numberedKeys(64, "")
		t.takeCalls()
		t.must(errors.Join(together(db, keys, func(key string) error {
			delta, _ := strconv.ParseInt(key, 10, 64)
			return db.Add(t.Context(), key, delta)
		})...))
		t.must(errors.Join(together(db, keys, func(key string) error {
			if value, err := db.Get(t.Context(), key); string(value) != key {
				return fmt.Errorf("key %s has the value %q: %v", key, value, err)
			}
			return nil
		})...))
		t.wantCount("calls", len(t.takeCalls("Exchange", "Commit", "Read")), 2)
	})
}

func TestGoroutinesFindEachOtherWithoutHelp(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		const writers, rounds = 64, 20
		db := t.open(allMembers)
		var jobs sync.WaitGroup
		for range writers {
			jobs.Go(func() {
				for range rounds {
					_ = t.add(db, "a")
				}
			})
		}
		jobs.Wait()
		t.wantApplied(writers*rounds, "a")
		if calls := len(t.takeCalls("Exchange", "Commit")); calls > writers*rounds/2 {
			t.Fatalf("%d calls for %d writes", calls, writers*rounds)
		}
	})
}

func TestFlightsKeepTheLimitsOfAnExchange(t *testing.T) {
	for _, keys := range [][]string{numberedKeys(1100, ""), numberedKeys(40, strings.Repeat("k", 60_000))} {
		inBubble(t, func(t *fakeNetwork) {
			db := t.open(allMembers)
			t.must(t.addTogether(db, keys...))
			t.wantApplied(1, keys...)
			t.must(errors.Join(together(db, keys, func(key string) error { return t.get(db, key) })...))
			for _, k := range t.takeCalls("Exchange") {
				request := k.request.(*pb.ExchangeRequest)
				if count, size := len(request.Commits)+len(request.Reads), proto.Size(request); count > 1024 || size >= 1<<20 {
					t.Fatalf("a call has %d operations and %d bytes", count, size)
				}
			}
		})
	}
}

func TestClusterWithoutExchangeGetsLoneCallsUntilItsUpgrade(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		db, keys := t.open(allMembers), []string{"a", "b", "c"}
		t.intercept(func(k *fakeCall) error {
			if k.method == "Exchange" {
				return unknownMethod
			}
			return k.run()
		})
		t.must(t.addTogether(db, keys...))
		t.must(t.addTogether(db, keys...))
		t.must(errors.Join(together(db, keys, func(key string) error { return t.get(db, key) })...))
		t.wantCount("refused calls", len(t.takeCalls("Exchange")), 1)

		t.intercept(nil)
		time.Sleep(loneCallsTime)
		t.must(t.addTogether(db, keys...))
		t.wantCount("calls after the upgrade", len(t.takeCalls("Exchange", "Commit")), 1)
		t.wantApplied(3, keys...)
	})
}

func TestRefusedFlightFailsOnlyTheCallerAtFault(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		db := t.open(allMembers)
		t.intercept(func(k *fakeCall) error {
			if strings.Contains(fmt.Sprint(k.request), "forbidden") {
				return denied
			}
			return k.run()
		})
		for _, call := range []func(*DB, string) error{t.add, t.get} {
			errs := together(db, []string{"a", "forbidden"}, func(key string) error { return call(db, key) })
			t.must(errs[0])
			t.wantError(errs[1], ErrPermission)
		}
	})
}

func TestReadWithoutAnOutcomeIsRetried(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		db := t.open(allMembers)
		t.takeCalls()
		t.interceptNext("Exchange", func(k *fakeCall) error {
			err := k.run()
			response := k.responses[0].(*pb.ExchangeResponse)
			response.Reads[0].Index = 99
			return err
		})
		t.must(errors.Join(together(db, []string{"a", "b"}, func(key string) error { return t.get(db, key) })...))
		t.wantCount("retries", len(t.takeCalls("Read")), 1)
	})
}

func TestSnapshotOfACallerThatHasLeftIsReleased(t *testing.T) {
	for method, callers := range map[string]int{"Read": 1, "Exchange": 3} {
		inBubble(t, func(t *fakeNetwork) {
			db := t.open(allMembers)
			t.interceptNext(method, func(k *fakeCall) error {
				defer time.Sleep(100 * time.Millisecond)
				return k.run()
			})
			ctx := t.within(50 * time.Millisecond)
			for _, err := range together(db, numberedKeys(callers, ""), func(string) error {
				_, err := db.Snapshot(ctx)
				return err
			}) {
				t.wantError(err, context.DeadlineExceeded)
			}
			snapshots := func() int { return len(t.cluster.snapshots) }
			t.wantCount("open snapshots", locked(t, snapshots), callers)
			time.Sleep(100 * time.Millisecond)
			t.wantCount("snapshots that stay open", locked(t, snapshots), 0)
		})
	}
}
