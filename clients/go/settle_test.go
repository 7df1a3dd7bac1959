// SPDX-License-Identifier: Apache-2.0

package firn

import (
	"context"
	"testing"
	"time"
)

// abandon gives up one flight of writes, which meets the fault.
func abandon(t *fakeNetwork, db *DB, keys ...string) []error {
	t.must(t.add(db, "opens the session"))
	t.takeCalls()
	ctx := t.within(50 * time.Millisecond)
	errs := together(db, keys, func(key string) error { return db.Add(ctx, key, 1) })
	for _, err := range errs {
		t.wantError(err, ErrUnknownOutcome, context.DeadlineExceeded)
	}
	return errs
}

// onWrites passes the calls after the first commit to one handler if they are fences, and else to
// the other.
func onWrites(t *fakeNetwork, write, fence func(*fakeCall) error) {
	t.intercept(func(k *fakeCall) error {
		switch {
		case k.isFence():
			return fence(k)
		case (k.method == "Commit" || k.method == "Exchange") && requestIDOf(k.request).Sequence == 2:
			return write(k)
		}
		return k.run()
	})
}

func TestAbandonedWriteIsSettledByAnyClient(t *testing.T) {
	for want, fault := range map[Outcome]func(*fakeCall) error{NeverApplied: (*fakeCall).hang, Applied: (*fakeCall).withholdResponse} {
		for _, keys := range [][]string{{"a"}, {"a", "b"}} {
			inBubble(t, func(t *fakeNetwork) {
				db, other := t.open(allMembers), t.open(allMembers)
				onWrites(t, fault, (*fakeCall).run)
				errs := abandon(t, db, keys...)
				t.must(t.get(db, "a"))
				_ = t.takeCalls("Commit", "Exchange")[0].run() // The request arrives after that read.
				t.wantApplied(map[Outcome]int{Applied: 1}[want], keys...)
				for _, err := range errs {
					t.wantOutcome(db, err, want)
				}
				t.must(db.Close())
				for _, err := range errs {
					t.wantOutcome(other, err, want)
				}
			})
		}
	}
}

func TestEachCommitOfAFlightHasItsOwnOutcome(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		db, other := t.open(allMembers), t.open(allMembers)
		t.change(func() { t.cluster.heldKey = "held" })
		onWrites(t, (*fakeCall).withholdResponse, (*fakeCall).run)
		errs := abandon(t, db, "a", "held", "b")
		for i, want := range []Outcome{Applied, NeverApplied, Applied} {
			t.wantOutcome(other, errs[i], want)
			t.wantOutcome(db, errs[i], want)
		}
	})
}

func TestLaterCallsWaitUntilAnAbandonedWriteIsDecided(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		db := t.open(allMembers)
		onWrites(t, (*fakeCall).hang, func(*fakeCall) error { return noLeader })
		unknown := abandon(t, db, "a")[0]
		id := unknown.(*Error).WriteID
		for _, err := range []error{t.get(db, "a"), t.add(db, "a")} {
			t.wantError(err, ErrUnavailable)
			t.wantText(err, "waits for the outcome of write "+id)
		}
		_, err := db.Settle(t.Context(), id)
		t.wantError(err, ErrUnknownOutcome)
		t.wantCount("reads", len(t.takeCalls("Read")), 0)

		t.intercept(nil)
		t.wantWithin(time.Second, func() error { return t.add(db, "a") })
		t.wantOutcome(db, unknown, NeverApplied)
		t.wantApplied(1, "a")
	})
}

func TestSessionIsClosedIfTheClusterTakesNoFence(t *testing.T) {
	for _, keys := range [][]string{{"a"}, {"a", "b"}} {
		inBubble(t, func(t *fakeNetwork) {
			db := t.open(allMembers)
			onWrites(t, (*fakeCall).hang, func(*fakeCall) error { return unknownMethod })
			t.wantOutcome(db, abandon(t, db, keys...)[0], Forgotten)
			_ = t.takeCalls("Commit", "Exchange")[0].run()
			t.wantApplied(0, keys...)
			t.must(t.add(db, "a"))
		})
	}
}

func TestFenceOfAFlightFallsBackToACommit(t *testing.T) {
	for want, fault := range map[Outcome]func(*fakeCall) error{NeverApplied: (*fakeCall).hang, Forgotten: (*fakeCall).withholdResponse} {
		inBubble(t, func(t *fakeNetwork) {
			db := t.open(allMembers)
			onWrites(t, fault, func(k *fakeCall) error {
				if k.method == "Exchange" {
					return unknownMethod
				}
				return k.run()
			})
			t.wantOutcome(db, abandon(t, db, "a", "b")[1], want)
			t.wantCount("closed sessions", len(t.takeCalls("CloseSession")), 0)
		})
	}
}

func TestDeniedFenceIsSentAgain(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		db := t.open(allMembers)
		onWrites(t, (*fakeCall).withholdResponse, func(*fakeCall) error { return denied })
		unknown := abandon(t, db, "a")[0]
		t.wantError(t.get(db, "a"), ErrUnavailable)
		if fences := len(t.takeCalls("Commit")); fences > 12 {
			t.Fatalf("%d fences in 10 s", fences)
		}
		t.intercept(nil)
		t.must(t.get(db, "a"))
		t.wantOutcome(db, unknown, Applied)
	})
}

func TestSettleRefusesTheWriteOfAnotherCluster(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		_, err := t.open(allMembers).Settle(t.Context(), "000000000000000b-1-1")
		t.wantError(err, ErrInvalid)
	})
}
