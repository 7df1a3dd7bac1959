// SPDX-License-Identifier: Apache-2.0

package firn

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	pb "firn.example/firn/firnv1"
)

func TestWriteIsAppliedOnceIfAnAttemptIsLost(t *testing.T) {
	for name, fault := range map[string]func(*fakeCall) error{
		"request": (*fakeCall).hang, "response": (*fakeCall).withholdResponse, "connection": (*fakeCall).loseResponse,
	} {
		for method, keys := range map[string][]string{"Commit": {"a"}, "Exchange": {"a", "b", "c"}} {
			t.Run(name+" of "+method, func(t *testing.T) {
				inBubble(t, func(t *fakeNetwork) {
					db := t.open(allMembers)
					t.interceptNext(method, fault)
					t.must(t.addTogether(db, keys...))
					calls := t.takeCalls("Commit", "Exchange")
					t.wantCount("attempts", len(calls), 2)
					if !proto.Equal(calls[0].request, calls[1].request) || calls[0].member == calls[1].member {
						t.Fatal("the retry is not the same request to another member")
					}
					_ = calls[0].run() // A late copy.
					t.wantApplied(1, keys...)
				})
			})
		}
	}
}

func TestRefusedRetryDoesNotHideAnAppliedAttempt(t *testing.T) {
	for want, first := range map[error]func(*fakeCall) error{nil: (*fakeCall).loseResponse, ErrPermission: (*fakeCall).hang} {
		inBubble(t, func(t *fakeNetwork) {
			db := t.open(allMembers)
			var attempts atomic.Int32
			t.intercept(func(k *fakeCall) error {
				switch {
				case k.method != "Commit" || k.isFence():
					return k.run()
				case attempts.Add(1) == 1:
					return first(k)
				}
				return denied
			})
			t.wantError(t.add(db, "a"), want)
			_ = t.takeCalls("Commit")[0].run()
			t.wantApplied(map[error]int{nil: 1}[want], "a")
		})
	}
}

func TestCallerLeavesASharedFlightWithoutHarmingTheOthers(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		db := t.open(allMembers)
		t.interceptNext("Exchange", (*fakeCall).hang)
		errs := together(db, []string{"hasty", "a", "b"}, func(key string) error {
			if key == "hasty" {
				return db.Add(t.within(50*time.Millisecond), key, 1)
			}
			return t.add(db, key)
		})
		t.wantError(errs[0], ErrUnknownOutcome, context.DeadlineExceeded)
		t.must(errs[1])
		t.must(errs[2])
		t.wantOutcome(db, errs[0], Applied)
		t.wantApplied(1, "hasty", "a", "b")
	})
}

func TestWriteThatWasNotSentHasAKnownOutcome(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		db := t.open(allMembers)
		t.wantError(db.Add(t.within(0), "a", 1), context.DeadlineExceeded)
		t.wantError(db.Add(t.within(time.Microsecond), "a", 1), context.DeadlineExceeded) // It waits for a session.
		time.Sleep(time.Second)
		t.wantCount("commits", len(t.takeCalls("Commit", "Exchange")), 0)
		t.must(t.add(db, "a"))
		t.wantCount("further sessions", len(t.takeCalls("OpenSession")), 0)
	})
}

func TestExpiredSessionIsReplaced(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		db := t.open(allMembers)
		for i, keys := range [][]string{{"a"}, {"a"}, {"a", "b"}} {
			t.change(func() { clear(t.cluster.sessions) })
			t.must(t.addTogether(db, keys...))
			t.wantApplied(i+1, "a")
		}
		t.wantCount("sessions", len(t.takeCalls("OpenSession")), 3)
	})
}

func TestWriteIsNotRepeatedInANewSessionAfterAnUnknownAttempt(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		db := t.open(allMembers)
		t.interceptNext("Commit", func(k *fakeCall) error {
			defer t.change(func() { clear(t.cluster.sessions) })
			return k.loseResponse()
		})
		t.wantOutcome(db, t.add(db, "a"), Forgotten)
		t.must(t.add(db, "b"))
		t.wantApplied(1, "a", "b")
	})
}

func TestSlowWriteKeepsItsResultWhileOthersPassTheWindow(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		db := t.open(allMembers)
		t.must(t.add(db, "fast"))
		t.interceptNext("Commit", (*fakeCall).withholdResponse)
		slow := make(chan error)
		go func() { slow <- t.add(db, "slow") }()
		time.Sleep(10 * time.Millisecond)
		t.wantWithin(1200*time.Millisecond, func() (err error) { // None waits for the slow one.
			for i := 0; i < 1100 && err == nil; i++ {
				err = t.add(db, "fast")
			}
			return err
		})
		t.must(<-slow)
		t.wantApplied(1, "slow")
		t.wantApplied(1101, "fast")
		t.wantCount("sessions", len(t.takeCalls("OpenSession")), 2)
	})
}

func TestHeldWriteGoesAloneAndOutlastsTheTimeout(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		db := t.open(allMembers + "?timeout=1s")
		t.change(func() { t.cluster.heldKey = "held" })
		time.AfterFunc(3*time.Second, func() { t.change(func() { t.cluster.heldKey = "" }) })
		began := time.Now()
		errs := together(db, []string{"held", "free"}, func(key string) error {
			if err := t.add(db, key); err != nil || key == "held" || time.Since(began) < 10*time.Millisecond {
				return err
			}
			return fmt.Errorf("the free key has waited for %v", time.Since(began))
		})
		t.must(errs[0])
		t.must(errs[1])
		t.wantApplied(1, "held", "free")
		calls := t.takeCalls("Commit", "Exchange")
		if len(calls) < 55 || len(calls) > 65 {
			t.Fatalf("%d attempts in 3 s, want one every 50 ms", len(calls))
		}
		for i, k := range calls[1:] {
			if k.method != "Commit" || requestIDOf(k.request).Sequence != uint64(i+2) {
				t.Fatalf("attempt %d is not alone with the next sequence: %v", i+2, k.request)
			}
		}
	})
}

func TestTransactNeverRepeatsACommitThatMayBeApplied(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		db := t.open(allMembers)
		runs, lateRead := 0, make(chan error)
		t.intercept(func(k *fakeCall) error {
			if read, _ := k.request.(*pb.ReadRequest); read.GetSnapshot() != nil {
				time.Sleep(time.Second)
				return snapshotLost
			} else if k.method != "Commit" {
				return k.run()
			}
			defer t.change(func() { clear(t.cluster.sessions) })
			return k.withholdResponse()
		})
		err := db.Transact(t.Context(), func(tx *Tx) error {
			runs++
			_, err := tx.Get(t.Context(), "a")
			go func() { // This read outlasts the function, and loses its snapshot to the commit.
				_, err := tx.Get(t.Context(), "b")
				lateRead <- err
			}()
			synctest.Wait()
			tx.Add("a", 1)
			return err
		})
		t.wantError(<-lateRead, ErrSnapshotLost)
		t.wantError(err, ErrUnknownOutcome)
		t.wantCount("runs", runs, 1)
	})
}

func TestTokenIsRenewedOnceForAllCallers(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		t.cluster.token = "first"
		db, withToken := t.open("firn://ann:secret@db1"), t.open("firn://db1?token=first")
		t.must(t.add(db, "a"))
		t.wantCount("logins", len(t.takeCalls("Authenticate")), 1)
		t.change(func() { t.cluster.token = "second" })
		t.must(t.addTogether(db, "a", "b", "c"))
		t.wantCount("logins", len(t.takeCalls("Authenticate")), 1)
		t.wantApplied(2, "a")
		t.wantError(t.get(withToken, "a"), ErrPermission)

		t.change(func() { t.cluster.token = "third" })
		t.interceptNext("Authenticate", func(k *fakeCall) error {
			time.Sleep(300 * time.Millisecond)
			return k.run()
		})
		t.wantWithin(400*time.Millisecond, untilSuccess(t, func(ctx context.Context) error { return db.Add(ctx, "d", 1) }))
		t.wantCount("logins for hasty callers", len(t.takeCalls("Authenticate")), 1)
	})
}

// untilSuccess repeats the call with deadlines of 50 ms.
func untilSuccess(t *fakeNetwork, call func(context.Context) error) func() error {
	return func() (err error) {
		for range 200 {
			ctx := t.within(50 * time.Millisecond)
			if err = call(ctx); err == nil {
				break
			}
			<-ctx.Done()
		}
		return err
	}
}
