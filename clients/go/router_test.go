// SPDX-License-Identifier: Apache-2.0

package firn

import (
	"context"
	"testing"
	"time"
)

// wantCallsAt requires that one get and one add go to these members.
func (n *fakeNetwork) wantCallsAt(db *DB, reader, writer *fakeMember) {
	n.Helper()
	n.takeCalls()
	n.must(n.get(db, "route"))
	n.must(n.add(db, "route"))
	calls := n.takeCalls("Read", "Commit")
	n.wantCount("calls", len(calls), 2)
	n.wantCount("the member that reads", int(calls[0].member.id), int(reader.id))
	n.wantCount("the member that writes", int(calls[1].member.id), int(writer.id))
}

func TestClientFindsAndFollowsTheLeaderFromOneAddress(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		db := t.open("firn://db3")
		t.wantCallsAt(db, t.db1, t.db1)
		t.db2.lead()
		time.Sleep(checkInterval)
		t.must(t.get(db, "a"))
		time.Sleep(10 * time.Millisecond)
		t.wantCallsAt(db, t.db2, t.db2)
	})
}

func TestOneWriteRevealsANewLeaderBeforeTheOldMembersLeave(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		t.db3.cluster = newFakeCluster(0xb, 0xb)
		db := t.open("firn://db1,db2")
		t.must(t.add(db, "a"))
		t.change(func() { t.db3.cluster = t.cluster })
		t.db3.lead()
		t.must(t.add(db, "a"))
		t.db1.kill()
		t.db2.kill()
		t.must(t.add(db, "a"))
		t.wantApplied(3, "a")
	})
}

func TestMemberWithTwoNamesGetsOneConnection(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		t.open(allMembers)
		t.wantCount("connections", locked(t, func() int { return t.connections }), 3)
	})
}

func TestMemberThatWasAwayLeadsWithoutAStall(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		db := t.open(allMembers)
		t.db2.kill()
		for range 40 {
			t.interceptNext("Commit", func(*fakeCall) error { return noLeader }) // Each failure makes it try db2.
			t.must(t.add(db, "a"))
			time.Sleep(time.Second)
		}
		t.db2.start()
		t.db2.lead()
		t.db1.kill()
		t.db3.kill()
		t.wantWithin(200*time.Millisecond, func() error { return t.add(db, "a") })
		t.wantApplied(41, "a")
	})
}

func TestCallsLeaveAPausedLeaderSoonAfterTheElection(t *testing.T) {
	for _, call := range []func(*fakeNetwork, *DB, string) error{(*fakeNetwork).add, (*fakeNetwork).get} {
		for _, newAddress := range []string{"10.0.0.3:7101", "10.9.9.9:7101"} { // The second is hidden.
			inBubble(t, func(t *fakeNetwork) {
				t.db3.advertised, t.db2.roundTrip = newAddress, 2*time.Millisecond
				db := t.open("firn://db1,db2")
				t.must(t.add(db, "first"))
				t.db1.pause()
				time.AfterFunc(600*time.Millisecond, t.db3.lead)
				t.wantWithin(1100*time.Millisecond, func() error { return call(t, db, "a") })
				t.db1.resume()
				time.Sleep(time.Second)
				if applied := locked(t, func() int64 { return t.cluster.counters["a"] }); applied > 1 {
					t.Fatalf("the write was applied %d times", applied)
				}
			})
		}
	}
}

func TestHastyCallersGetAwayFromASilentMember(t *testing.T) {
	get := func(db *DB) func(context.Context) error {
		return func(ctx context.Context) error {
			_, err := db.Get(ctx, "a")
			return err
		}
	}
	add := func(db *DB) func(context.Context) error {
		return func(ctx context.Context) error { return db.Add(ctx, "a", 1) }
	}
	for _, call := range []func(*DB) func(context.Context) error{get, add} {
		inBubble(t, func(t *fakeNetwork) {
			db := t.open(allMembers)
			t.must(t.add(db, "first"))
			t.db1.pause()
			time.AfterFunc(500*time.Millisecond, t.db2.lead)
			t.wantWithin(1100*time.Millisecond, untilSuccess(t, call(db)))
		})
	}
	inBubble(t, func(t *fakeNetwork) { // No election tells of a follower's failure.
		t.db1.roundTrip, t.db3.roundTrip = 20*time.Millisecond, 20*time.Millisecond
		db := t.open(allMembers)
		t.wantCallsAt(db, t.db2, t.db1)
		t.db2.pause()
		t.wantWithin(500*time.Millisecond, untilSuccess(t, get(db)))
	})
}

func TestHiddenAddressesDelayNoCall(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		t.db1.advertised, t.db2.advertised, t.db3.advertised = "10.9.9.1:7101", "10.9.9.2:7101", "hidden:7101"
		var db *DB
		t.wantWithin(time.Second+5*time.Millisecond, func() error {
			db = t.open("firn://db2")
			return nil
		})
		t.wantCallsAt(db, t.db2, t.db2)
		t.interceptNext("Commit", (*fakeCall).loseResponse)
		t.wantWithin(30*time.Millisecond, func() error { return t.add(db, "a") })
		t.db2.kill()
		time.AfterFunc(time.Second, t.db2.start)
		t.wantWithin(1300*time.Millisecond, func() error { return t.add(db, "a") })
		t.wantApplied(2, "a")
	})
}

func TestClientLeavesAProxyOnlyWhenThatFails(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		t.db2.advertised, t.db2.roundTrip = "10.9.9.2:7101", 20*time.Millisecond
		db := t.open("firn://db2")
		t.wantCallsAt(db, t.db2, t.db2)
		t.db2.kill()
		t.must(t.add(db, "a"))
		t.db2.start()
		time.Sleep(surveyInterval)
		t.must(t.get(db, "a"))
		time.Sleep(time.Second)
		t.wantCallsAt(db, t.db2, t.db2)
	})
}

func TestReadsTakeOneRoundTripToAClearlyNearerMember(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		t.db1.roundTrip, t.db2.roundTrip = 30*time.Millisecond, 30*time.Millisecond
		db := t.open("firn://db1")
		t.wantCallsAt(db, t.db3, t.db1)
		t.wantWithin(time.Millisecond, func() error { return t.get(db, "a") })
		t.wantWithin(30*time.Millisecond, func() error { return t.add(db, "a") })
	})
}

func TestIdleClientSendsNothingAndAnOutageCausesNoFlood(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		db := t.open(allMembers)
		t.takeCalls()
		time.Sleep(time.Hour)
		t.wantCount("idle calls", len(t.takeCalls("GetStatus", "Read")), 0)
		t.must(t.get(db, "a"))
		t.db1.kill()
		t.wantError(t.get(db, "a"), ErrUnavailable)
		if calls := len(t.takeCalls("GetStatus", "Read")); calls > 300 {
			t.Fatalf("%d calls in 10 s", calls)
		}
	})
}

// replaceCluster restarts all members in another cluster.
func (n *fakeNetwork) replaceCluster(cluster *fakeCluster) {
	for _, m := range n.members() {
		m.kill()
	}
	n.change(func() {
		n.cluster, cluster.leader = cluster, n.db2
		n.db1.cluster, n.db2.cluster, n.db3.cluster = cluster, cluster, cluster
	})
	for _, m := range n.members() {
		m.start()
	}
}

func TestClientMovesToARestoredClusterWithoutRepeatingAWrite(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		db := t.open(allMembers)
		t.interceptNext("Commit", (*fakeCall).withholdResponse)
		time.AfterFunc(100*time.Millisecond, func() { t.replaceCluster(newFakeCluster(0xb, 0xa)) })
		t.wantOutcome(db, t.add(db, "before"), Forgotten)
		t.must(t.add(db, "after"))
		t.wantApplied(0, "before")
		t.wantApplied(1, "after")
		time.Sleep(time.Second)
		t.wantCallsAt(db, t.db2, t.db2)
	})
}

func TestClientNeverMovesToAnUnrelatedCluster(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		db, original := t.open(allMembers), t.cluster
		t.replaceCluster(newFakeCluster(0xb, 0xb))
		for _, err := range []error{t.get(db, "a"), t.add(db, "a")} {
			t.wantError(err, ErrUnavailable)
			t.wantText(err, "db1:7101: the node is in cluster 000000000000000b, not in 000000000000000a")
		}
		t.wantApplied(0, "a")
		t.replaceCluster(original)
		t.must(t.add(db, "a"))
	})
}

func TestRestoredCopyTakesNoClientFromALivingCluster(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		db, restored := t.open(allMembers), newFakeCluster(0xb, 0xa)
		t.db2.lead()
		t.change(func() { t.db1.cluster, restored.leader, t.db1.roundTrip = restored, t.db1, time.Microsecond })
		t.must(t.add(db, "a"))
		t.wantApplied(1, "a")
	})
}

func TestOpenWaitsForAServerOnlyIfAsked(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		t.db1.kill()
		t.wantWithin(time.Second, func() error {
			_, err := Open(t.Context(), "firn://db1,typo", t.option)
			t.wantError(err, ErrUnavailable)
			t.wantText(err, "db1:7101: connection refused: check the address")
			t.wantText(err, "typo:7101: no such host")
			return nil
		})
		_, err := Open(t.within(time.Second), "firn://10.9.9.9", t.option)
		t.wantError(err, context.DeadlineExceeded)
		t.wantText(err, "10.9.9.9:7101: no answer")
		time.AfterFunc(20*time.Second, t.db1.start)
		t.must(t.get(t.open("firn://db1?open_timeout=30s"), "a"))
	})
}
