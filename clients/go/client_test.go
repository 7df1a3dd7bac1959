// SPDX-License-Identifier: Apache-2.0

package firn

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func (n *fakeNetwork) wantNoConnection() {
	n.Helper()
	synctest.Wait()
	n.wantCount("open connections", locked(n, func() int { return n.connections }), 0)
}

func TestCloseReleasesSnapshotsSessionAndConnections(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		db := t.open(allMembers)
		snapshot, err := db.Snapshot(t.Context())
		t.must(err)
		tx, err := db.Begin(t.Context())
		t.must(err)
		t.must(t.add(db, "a"))
		t.wantWithin(5*time.Millisecond, db.Close)
		t.wantCount("snapshots and sessions", locked(t, func() int { return len(t.cluster.snapshots) + len(t.cluster.sessions) }), 0)
		t.wantNoConnection()

		_, err = snapshot.Get(t.Context(), "a")
		for _, err := range []error{err, tx.Commit(t.Context()), t.get(db, "a"), t.add(db, "a")} {
			t.wantError(err, ErrClosed)
		}
		t.must(snapshot.Close())
		t.must(db.Close())
	})
}

func TestCloseEndsTheCallsThatWaitForASilentCluster(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		db := t.open(allMembers + ",10.9.9.9")
		t.must(t.add(db, "a"))
		_, err := db.Snapshot(t.Context())
		t.must(err)
		for _, m := range t.members() {
			m.pause()
		}
		read, write, feed := make(chan error), make(chan error), make(chan error)
		go func() { read <- t.get(db, "a") }()
		go func() { write <- t.add(db, "a") }()
		go func() {
			for _, err := range db.Changes(t.Context(), 0, All()) {
				feed <- err
			}
		}()
		synctest.Wait()
		t.wantWithin(time.Second, func() error {
			t.must(db.Close())
			t.wantError(<-read, ErrClosed)
			t.wantError(<-feed, ErrClosed)
			err := <-write
			t.wantError(err, ErrUnknownOutcome)
			t.wantText(err, "the database is closed")
			return nil
		})
		t.wantNoConnection()
	})
}

func TestFailuresLeaveNoConnectionBehind(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		db := t.open("firn://10.0.0.1")
		for _, m := range append(t.members(), t.members()...) {
			m.pause()
			t.members()[m.id%3].lead()
			t.must(t.add(db, "a"))
			time.Sleep(10 * time.Second)
			m.resume()
		}
		if open := locked(t, func() int { return t.connections }); open > 3 {
			t.Fatalf("%d connections to 3 members", open)
		}
		t.wantApplied(6, "a")
	})
}

func TestOpenSnapshotIsRenewedUntilItsClose(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		snapshot, err := t.open(allMembers).Snapshot(t.Context())
		t.must(err)
		t.takeCalls()
		time.Sleep(61 * time.Second)
		t.wantCount("renewals", len(t.takeCalls("Read")), 4)
		t.must(snapshot.Close())
		time.Sleep(time.Hour)
		t.wantCount("releases", len(t.takeCalls("Read")), 1)
	})
}

func TestForgottenSnapshotIsNotRenewedForEver(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		_, err := t.open(allMembers).Snapshot(t.Context())
		t.must(err)
		time.Sleep(61 * time.Minute)
		t.takeCalls()
		time.Sleep(time.Hour)
		t.wantCount("renewals", len(t.takeCalls("Read")), 0)
	})
}

func TestPrintedDatabaseHasNoSecret(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		for _, url := range []string{"firn://ann:secret@db1", "firn://db1?token=secret"} {
			db := t.open(url)
			printed := []any{db, *db, db.Keyspace, *db.Keyspace, db.NewBatch(), *db.NewBatch(), ReadOnly()}
			for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q"} {
				for _, value := range printed {
					if text := fmt.Sprintf(verb, value); strings.Contains(text, "secret") {
						t.Error(verb, text)
					}
				}
			}
		}
	})
}
