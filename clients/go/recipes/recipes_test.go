// SPDX-License-Identifier: Apache-2.0

// tests/recipes has the tests with paused and killed processes.

package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"firn.example/firn"
	"firn.example/firn/firntest"
)

// must ends the tests from any goroutine.
func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// open's context ends a test that hangs. A lifetime of an hour outlasts it, so only a change can
// wake the waiters of such a lock.
func open(t *testing.T) (context.Context, *firn.Keyspace) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	return ctx, firntest.Open(t).Keyspace
}

func concurrently(goroutines, times int, step func()) {
	var all sync.WaitGroup
	for range goroutines {
		all.Go(func() {
			for range times {
				step()
			}
		})
	}
	all.Wait()
}

func guard(ctx context.Context, db *firn.Keyspace, lock *Lock) error {
	return db.Transact(ctx, func(tx *firn.Tx) error { return lock.Check(ctx, tx) })
}

func TestHoldersExcludeEachOtherAndTheirTokensGrow(t *testing.T) {
	ctx, db := open(t)
	var holders, latest atomic.Int64
	concurrently(8, 5, func() {
		lock := must(Acquire(ctx, db, "a", "ann", time.Hour))
		if holders.Add(1) != 1 || latest.Swap(lock.Token) >= lock.Token {
			t.Errorf("token %d overlaps another", lock.Token)
		}
		check(guard(ctx, db, lock))
		holders.Add(-1)
		check(lock.Release(ctx))
	})
}

func TestHolderRenewsBeyondItsLifetimeAndItsAcquireContext(t *testing.T) {
	ctx, db := open(t)
	acquiring, cancel := context.WithCancel(ctx)
	lock := must(Acquire(acquiring, db, "a", "ann", 3*time.Second))
	cancel()
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		defer stop()
		renewals := 0
		for _, err := range db.Changes(ctx, must(db.Revision(ctx)), firn.Only(holderKey("a"))) {
			if renewals++; err != nil || renewals == 4 {
				return
			}
		}
	}()
	wakeUps := 0
	for holder, err := range WatchHolder(waiting, db, "a") {
		if wakeUps++; !errors.Is(err, context.Canceled) && (holder != lock.Holder || wakeUps > 1) {
			t.Errorf("a waiter woke up with %v, %v", holder, err)
		}
	}
	if _, err := Acquire(waiting, db, "a", "bob", time.Hour); !errors.Is(err, context.Canceled) {
		t.Errorf("a cancelled acquire returned %v", err)
	}
	if err := context.Cause(lock.Context()); err != nil {
		t.Error(err)
	}
}

func TestWaiterFollowsDeadHolder(t *testing.T) {
	ctx, keeping := open(t)
	forgetting := must(firn.Open(ctx, firntest.Start(t)))
	defer forgetting.Close()
	for _, db := range []*firn.Keyspace{keeping, forgetting.Keyspace} {
		dead := Holder{"dead", 7, 300, "x"}
		check(db.Put(ctx, tokenKey("a"), []byte("7")))
		check(db.Put(ctx, holderKey("a"), must(json.Marshal(dead)), firn.ExpireAfter(dead.lifetime())))
		if lock := must(Acquire(ctx, db, "a", "ann", time.Hour)); lock.Token != 8 {
			t.Errorf("the token is %d", lock.Token)
		}
	}
}

func TestFormerHolderLearnsOfItsLossAndChangesNothing(t *testing.T) {
	ctx, db := open(t)
	first := must(Acquire(ctx, db, "a", "ann", 3*time.Second))
	paused := must(db.Begin(ctx))
	check(first.Check(ctx, paused))
	paused.Put("guarded", nil)
	check(db.Delete(ctx, holderKey("a"))) // Stands for its expiry.
	second := must(Acquire(ctx, db, "a", "bob", time.Hour))
	if err := paused.Commit(ctx); !errors.Is(err, firn.ErrConflict) {
		t.Errorf("the paused commit returned %v", err)
	}
	<-first.Context().Done()
	check(first.Release(ctx))
	if holder := must(parseHolder(db.Get(ctx, holderKey("a")))); holder != second.Holder {
		t.Errorf("the holder is %v", holder)
	}
	check(guard(ctx, db, second))
	check(second.Release(ctx))
	for _, lock := range []*Lock{first, second} {
		if err, cause := guard(ctx, db, lock), context.Cause(lock.Context()); err != ErrLockLost || cause != err {
			t.Errorf("token %d got %v and %v", lock.Token, err, cause)
		}
	}
}

func TestReleaseOfAnExpiredLockEndsItsToken(t *testing.T) {
	ctx, db := open(t)
	lock := must(Acquire(ctx, db, "name", "owner", time.Hour))
	check(db.Delete(ctx, holderKey("name")))
	check(lock.Release(ctx))
	if err := guard(ctx, db, lock); !errors.Is(err, ErrLockLost) {
		t.Fatalf("a write after the release returned %v", err)
	}
}

func TestLeaderRunsAgainAfterLostTermAndResignsWhenCancelled(t *testing.T) {
	ctx, db := open(t)
	next, stop := iter.Pull2(Leaders(ctx, db, "a"))
	defer stop()
	awaitTerm := func(token int64) {
		for leader, err, _ := next(); leader.Token != token; leader, err, _ = next() {
			check(err)
		}
	}
	running, cancel := context.WithCancel(ctx)
	defer cancel()
	result, terms := make(chan error, 1), make(chan int64, 9)
	go func() {
		result <- Lead(running, db, "a", "ann", 3*time.Second, func(ctx context.Context, term *Lock) error {
			terms <- term.Token
			<-ctx.Done()
			return ctx.Err()
		})
	}()
	awaitTerm(<-terms)
	check(db.Delete(ctx, holderKey("a")))
	awaitTerm(<-terms)
	cancel()
	if err := <-result; !errors.Is(err, context.Canceled) {
		t.Errorf("Lead returned %v", err)
	}
	if _, err := db.Get(ctx, holderKey("a")); err != firn.ErrNotFound {
		t.Errorf("the leader has not resigned: %v", err)
	}
	awaitTerm(0)
}

func TestTokenIsPermanentInAKeyspaceWithALifetime(t *testing.T) {
	ctx := t.Context()
	owner := must(firn.Open(ctx, firntest.Start(t), firn.KeepChanges(time.Hour)))
	defer owner.Close()
	db := must(owner.OpenKeyspace(ctx, "sessions", firn.ExpireAfter(time.Hour)))
	check(must(Acquire(ctx, db, "a", "ann", time.Hour)).Release(ctx))
	if expires := must(db.GetEntry(ctx, tokenKey("a"))).Expires; !expires.IsZero() {
		t.Errorf("the token expires at %v", expires)
	}
}

func TestLimiterAdmitsExactlyItsLimit(t *testing.T) {
	ctx, db := open(t)
	var allowed atomic.Int64
	concurrently(8, 10, func() {
		if must(Allow(ctx, db, "ann", 25, time.Hour)) {
			allowed.Add(1)
		}
	})
	if allowed.Load() != 25 || !must(Allow(ctx, db, "bob", 1, time.Hour)) {
		t.Errorf("ann got %d requests, or bob none", allowed.Load())
	}
}

func TestWindowEndsHoweverManyRequestsArrive(t *testing.T) {
	ctx, db := open(t)
	for allowed := 0; allowed < 5; {
		if must(Allow(ctx, db, "ann", 2, 50*time.Millisecond)) {
			allowed++
		}
	}
	end := func(window time.Duration) time.Time {
		must(Allow(ctx, db, "bob", 2, window))
		return must(db.GetEntry(ctx, firn.TupleKey("rate", "bob"))).Expires
	}
	if first, second := end(time.Hour), end(9*time.Hour); !first.Equal(second) {
		t.Errorf("the window's end moved from %v to %v", first, second)
	}
}

func TestIndexMatchesProductsDuringConcurrentWrites(t *testing.T) {
	ctx, db := open(t)
	concurrently(8, 30, func() {
		product := Product{fmt.Sprint("p", rand.IntN(6)), []string{"tea", "teas"}[rand.IntN(2)], rand.Int64N(600) - 300}
		check(db.Transact(ctx, func(tx *firn.Tx) error {
			if product.Price%4 == 0 {
				return DeleteProduct(ctx, tx, product.ID)
			}
			return PutProduct(ctx, tx, product)
		}))
		tx := must(db.Begin(ctx))
		defer tx.Rollback()
		var want []Product
		products := 0
		for entry, err := range tx.Scan(ctx, firn.TupleRange("product")) {
			check(cmp.Or(err, json.Unmarshal(entry.Value, &product)))
			if products++; product.Category == "tea" && -200 <= product.Price && product.Price < 260 {
				want = append(want, product)
			}
		}
		slices.SortStableFunc(want, func(a, b Product) int { return cmp.Compare(a.Price, b.Price) })
		got, keys := must(FindProducts(ctx, tx, "tea", -200, 260)), must(tx.Count(ctx, firn.All()))
		if !slices.Equal(got, want) || keys != 2*products {
			t.Errorf("found %v instead of %v, with %d keys for %d products", got, want, keys, products)
		}
	})
}

func TestWrongArgumentsWriteNothing(t *testing.T) {
	ctx, db := open(t)
	_, lockErr := Acquire(ctx, db, "a", "ann", 0)
	_, limitErr := Allow(ctx, db, "ann", 1, 0)
	indexErr := db.Transact(ctx, func(tx *firn.Tx) error { return PutProduct(ctx, tx, Product{"p", "\xff", 1}) })
	if lockErr == nil || limitErr == nil || indexErr == nil || must(db.Count(ctx, firn.All())) != 0 {
		t.Errorf("got %v, %v and %v, or a key", lockErr, limitErr, indexErr)
	}
}

func TestProgramShowsEachRecipe(t *testing.T) {
	arguments, stdout := os.Args, os.Stdout
	defer func() { os.Args, os.Stdout = arguments, stdout }()
	output := must(os.Create(t.TempDir() + "/output"))
	defer output.Close()
	os.Args, os.Stdout = []string{"recipes", firntest.Start(t)}, output
	main()
	const want = "token 1\nhost-1:8000 leads\n[true true false]\n[{sencha tea 80} {assam tea 450}]\n"
	if got := string(must(os.ReadFile(output.Name()))); got != want {
		t.Errorf("the program printed:\n%s", got)
	}
}
