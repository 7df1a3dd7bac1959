// SPDX-License-Identifier: Apache-2.0

package firn

import (
	"iter"
	"testing"
	"time"
)

// follow returns a function that waits for the next change.
func follow(t *fakeNetwork, db *DB) func() (Change, error) {
	next, stop := iter.Pull2(db.Changes(t.Context(), 0, All()))
	t.Cleanup(stop)
	return func() (Change, error) {
		change, err, _ := next()
		return change, err
	}
}

func TestFeedHasEachChangeOnceThroughFailures(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		writer := t.open(allMembers)
		next := follow(t, t.open(allMembers))
		for i, fault := range []func(){
			func() {},
			func() { t.db1.kill(); t.db2.lead() },
			func() { t.db2.pause(); t.db3.lead(); t.db1.start() },
			func() { t.interceptNext("Follow", (*fakeCall).hang); time.Sleep(time.Minute) },
		} {
			fault()
			t.must(t.add(writer, "a"))
			change, err := next()
			t.must(err)
			t.wantCount("the revision", int(change.Revision), i+1)
		}
	})
}

func TestQuietFeedKeepsItsStream(t *testing.T) {
	inBubble(t, func(t *fakeNetwork) {
		db := t.open(allMembers + "?timeout=100ms")
		time.AfterFunc(2*time.Minute, func() { _ = t.add(db, "a") })
		_, err := follow(t, db)()
		t.must(err)
		t.wantCount("streams", len(t.takeCalls("Follow")), 1)
	})
}

func TestFeedEndsAfterAnOutageOrARestore(t *testing.T) {
	for want, fault := range map[error]func(*fakeNetwork){
		ErrUnavailable: func(t *fakeNetwork) { t.db1.kill() },
		ErrChangesLost: func(t *fakeNetwork) { t.replaceCluster(newFakeCluster(0xb, 0xa)) },
	} {
		inBubble(t, func(t *fakeNetwork) {
			next := follow(t, t.open(allMembers))
			time.AfterFunc(time.Second, func() { fault(t) })
			_, err := next()
			t.wantError(err, want)
		})
	}
}
