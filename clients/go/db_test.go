// SPDX-License-Identifier: Apache-2.0

package firn_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"firn.example/firn"
	"firn.example/firn/firntest"
)

func TestKeyspacesAreCreatedListedAndDropped(t *testing.T) {
	t.Parallel()
	url, ctx := firntest.Start(t), t.Context()
	db := open(t, url+"/orders")
	must(t, db.Put(ctx, "", []byte("order")))
	wantValue(t, openKeyspace(t, open(t, url), "orders"), "", "order")
	openKeyspace(t, db, "carts")
	if names, err := db.Keyspaces(ctx); !slices.Equal(names, []string{"carts", "orders"}) {
		t.Fatalf("the keyspaces are %q and %v", names, err)
	}

	reader := open(t, url+"/orders", firn.ReadOnly())
	wantValue(t, reader, "", "order")
	wantError(t, reader.Delete(ctx, ""), firn.ErrReadOnly)
	wantError(t, errorOf(firn.Open(ctx, url+"/missing", firn.ReadOnly())), firn.ErrNoKeyspace)

	must(t, db.DropKeyspace(ctx, "orders"))
	wantError(t, db.DropKeyspace(ctx, "orders"), firn.ErrNoKeyspace)
	wantError(t, errorOf(openKeyspace(t, db, "orders").Get(ctx, "")), firn.ErrNotFound)
	wantError(t, errorOf(db.Get(ctx, "")), firn.ErrNoKeyspace)
	wantError(t, db.Put(ctx, "key", nil), firn.ErrNoKeyspace)
}

func TestConcurrentIncrementsGetDistinctSums(t *testing.T) {
	t.Parallel()
	ctx, db := t.Context(), firntest.Open(t)
	must(t, db.Put(ctx, "count", []byte(" +100\n")))
	must(t, db.Put(ctx, "record", []byte("{}")))
	sums := make([]int64, 200)
	var callers sync.WaitGroup
	for i := range sums {
		callers.Go(func() {
			refusal, _ := errors.AsType[*firn.Error](db.Add(ctx, "record", 1))
			if !errors.Is(refusal, firn.ErrInvalid) || refusal.Cause != "CAUSE_INVALID_ADD" {
				t.Errorf("an add to a record has returned %v", refusal)
			}
			sums[i], _ = db.Increment(ctx, "count", 1)
		})
	}
	callers.Wait()
	slices.Sort(sums)
	if sums[0] != 101 || sums[199] != 300 || len(slices.Compact(sums)) != 200 {
		t.Errorf("the sums are %v", sums)
	}
	wantValue(t, db.Keyspace, "record", "{}")
}

func TestKeysExpireAsTheirWriteOrKeyspaceSays(t *testing.T) {
	t.Parallel()
	const year = 365 * 24 * time.Hour // No clock is wrong by half of it.
	ctx, now := t.Context(), time.Now()
	k := openKeyspace(t, firntest.Open(t), "sessions", firn.ExpireAfter(year))
	for i, c := range []struct {
		expiry firn.Expiry
		want   time.Time
	}{
		{firn.Expiry{}, now.Add(year)}, {firn.ExpireAfter(2 * year), now.Add(2 * year)},
		{firn.ExpireAt(now.Add(3 * year)), now.Add(3 * year)}, {firn.NeverExpire(), time.Time{}},
		{firn.ExpireAt(time.Time{}), time.Time{}},
	} {
		must(t, k.Put(ctx, "key", []byte("0"), c.expiry))
		must(t, k.Add(ctx, "key", 1, firn.ExpireAfter(9*year)))
		if entry, err := k.GetEntry(ctx, "key"); err != nil || entry.Expires.Sub(c.want).Abs() > year/2 {
			t.Errorf("case %d has %+v and %v, want the expiry %v", i, entry, err, c.want)
		}
	}
	for _, past := range []firn.Expiry{firn.ExpireAfter(-1), firn.ExpireAt(now.Add(-year)), firn.ExpireAt(time.Unix(-1, 0))} {
		must(t, k.Put(ctx, "key", nil))
		must(t, k.Put(ctx, "key", nil, past))
		wantError(t, errorOf(k.Get(ctx, "key")), firn.ErrNotFound)
	}
}

func TestOwnWritesShowTheExpiryThatTheyWillHave(t *testing.T) {
	t.Parallel()
	const year = 365 * 24 * time.Hour
	ctx, db := t.Context(), firntest.Open(t)
	for _, k := range []*firn.Keyspace{db.Keyspace, openKeyspace(t, db, "sessions", firn.ExpireAfter(year))} {
		must(t, k.Put(ctx, "kept", []byte("0"), firn.ExpireAfter(5*year)))
		var shown []firn.Entry
		must(t, k.Transact(ctx, func(tx *firn.Tx) error {
			tx.Put("default", nil)
			tx.Put("after", nil, firn.ExpireAfter(2*year))
			tx.Put("never", nil, firn.NeverExpire())
			tx.Add("added", 1, firn.ExpireAfter(3*year))
			tx.Append("appended", nil)
			tx.Add("kept", 1, firn.ExpireAfter(9*year))
			tx.Append("never", nil, firn.ExpireAfter(9*year))
			beforeAnyRead, err := tx.GetEntry(ctx, "after")
			must(t, err)
			shown = []firn.Entry{beforeAnyRead}
			for entry, err := range tx.Scan(ctx, firn.Prefix("")) {
				must(t, err)
				shown = append(shown, entry)
			}
			return nil
		}))
		for _, own := range shown {
			if stored, err := k.GetEntry(ctx, own.Key); err != nil || stored.Expires.Sub(own.Expires).Abs() > year/2 {
				t.Errorf("the transaction showed %+v, and stored %+v, %v", own, stored, err)
			}
		}
	}
}

func TestLargeRequestsWorkUpToTheLimits(t *testing.T) {
	t.Parallel()
	db, ctx := open(t, firntest.Start(t, "--value-max", "5MiB", "--batch-max", "6MiB")), t.Context()
	large := strings.Repeat("v", 5<<20) // Above gRPC's default limit.
	must(t, db.Put(ctx, "large", []byte(large)))
	wantValue(t, db, "large", large)
	for _, err := range []error{db.Append(ctx, "large", []byte("v")), db.Put(ctx, "large", make([]byte, 5<<20+1)),
		db.Put(ctx, "large", make([]byte, 20<<20)), db.Put(ctx, strings.Repeat("k", 70_000), nil)} {
		wantError(t, err, firn.ErrInvalid)
	}

	batch, keys := db.NewBatch(), []string{}
	for i := range 5000 {
		keys = append(keys, fmt.Sprint(i))
		batch.Put(keys[i], []byte(keys[i]))
	}
	must(t, batch.Commit(ctx))
	values, err := db.MultiGet(ctx, keys...)
	if err != nil || !slices.EqualFunc(values, keys, func(value []byte, key string) bool { return string(value) == key }) {
		t.Fatalf("MultiGet has wrong values, and %v", err)
	}
}

func TestChangesCatchUpThenWaitAndEndWithTheirKeyspace(t *testing.T) {
	t.Parallel()
	db, ctx := firntest.Open(t), t.Context()
	k := openKeyspace(t, db, "orders")
	after, err := k.Revision(ctx)
	must(t, err)
	batch := k.NewBatch()
	batch.Put("eu/1", nil)
	batch.Add("eu/2", 5)
	batch.Put("us/1", nil)
	must(t, batch.Commit(ctx))

	next, stop := iter.Pull2(k.Changes(ctx, after, firn.Prefix("eu/"), firn.Progress()))
	defer stop()
	want := func(kind firn.ChangeKind, key string, endsCommit bool) firn.Change {
		t.Helper()
		for {
			change, err, _ := next()
			must(t, err)
			if change.Kind == kind && change.Key == key && change.EndsCommit == endsCommit {
				return change
			} else if change.Kind != firn.ChangeProgress {
				t.Fatalf("the change is %+v, want a %v of %q", change, kind, key)
			}
		}
	}
	want(firn.ChangePut, "eu/1", false)
	want(firn.ChangeAdd, "eu/2", true)
	if progress := want(firn.ChangeProgress, "", false); progress.Revision < after+3 {
		t.Fatalf("the progress %d lacks the write outside of the range, after %d", progress.Revision, after)
	}
	must(t, k.Delete(ctx, "eu/1"))
	want(firn.ChangeDelete, "eu/1", true)
	must(t, db.DropKeyspace(ctx, "orders"))
	if drop := want(firn.ChangeDeleteRange, "", true); drop.Range != firn.Prefix("eu/") {
		t.Fatalf("the drop deletes %v", drop.Range)
	}
	for err == nil {
		_, err, _ = next()
	}
	wantError(t, err, firn.ErrNoKeyspace)
}

func TestChangesEndWithTheirContextOrIfTheyAreNotKept(t *testing.T) {
	t.Parallel()
	url := firntest.Start(t)
	lastError := func(db *firn.DB, after uint64) (err error) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		for _, err = range db.Changes(ctx, after, firn.All(), firn.Progress()) {
			go cancel()
		}
		return err
	}
	db := open(t, url)
	must(t, db.Put(t.Context(), "key", nil))
	wantError(t, lastError(db, 0), firn.ErrChangesLost)
	after, err := open(t, url, firn.KeepChanges(time.Hour)).Revision(t.Context())
	must(t, err)
	wantError(t, lastError(db, after), context.Canceled)
}

func TestClientUsesAUnixSocket(t *testing.T) {
	t.Parallel()
	folder, err := os.MkdirTemp("", "") // The test's own folder may be too long for a socket's path.
	must(t, err)
	defer os.RemoveAll(folder)
	db := open(t, firntest.Start(t, "--listen", "unix://"+folder+"/socket")+"?keyspace=local")
	must(t, db.Put(t.Context(), "key", []byte("value")))
	wantValue(t, db, "key", "value")
	wantError(t, errorOf(firn.Open(t.Context(), "firn+unix://"+folder+"/missing")), firn.ErrUnavailable, "firn serve")
}
