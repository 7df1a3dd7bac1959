// SPDX-License-Identifier: Apache-2.0

package firn_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"firn.example/firn"
	"firn.example/firn/firntest"
)

// hasMetrics reports whether the test's only server has all these lines in its metrics.
func hasMetrics(t *testing.T, lines ...string) bool {
	readyFiles, _ := filepath.Glob(filepath.Join(filepath.Dir(t.TempDir()), "*", "ready"))
	ready, err := os.ReadFile(readyFiles[0])
	must(t, err)
	var addresses struct{ HTTP string }
	must(t, json.Unmarshal(ready, &addresses))
	response, err := http.Get("http://" + addresses.HTTP + "/metrics")
	must(t, err)
	metrics, err := io.ReadAll(response.Body)
	must(t, errors.Join(err, response.Body.Close()))
	return !slices.ContainsFunc(lines, func(line string) bool { return !strings.Contains(string(metrics), "\n"+line+"\n") })
}

// waitFor gives up before the minute after which the server releases a snapshot by itself.
func waitFor(t *testing.T, what string, isTrue func() bool) {
	t.Helper()
	for poll, timeout := time.Tick(10*time.Millisecond), time.After(30*time.Second); !isTrue(); {
		select {
		case <-poll:
		case <-timeout:
			t.Fatalf("waiting in vain for %s", what)
		}
	}
}

func waitForMetrics(t *testing.T, lines ...string) {
	t.Helper()
	waitFor(t, strings.Join(lines, ", "), func() bool { return hasMetrics(t, lines...) })
}

func increment(ctx context.Context, tx *firn.Tx, key string) error {
	value, err := tx.Get(ctx, key)
	if err != nil && err != firn.ErrNotFound {
		return err
	}
	number, _ := strconv.Atoi(string(value))
	tx.Put(key, []byte(strconv.Itoa(number+1)))
	return nil
}

func TestTransactionsFinishUnderHeavyContention(t *testing.T) {
	t.Parallel()
	const workers, rounds = 32, 8
	db := firntest.Open(t)
	var jobs sync.WaitGroup
	for worker := range workers {
		jobs.Go(func() {
			for range rounds {
				var err error
				if worker%4 == 0 {
					err = db.Add(t.Context(), "hot", 1)
				} else {
					err = db.Transact(t.Context(), func(tx *firn.Tx) error { return increment(t.Context(), tx, "hot") })
				}
				if err != nil {
					t.Error(err)
				}
			}
		})
	}
	jobs.Wait()
	wantValue(t, db, "hot", strconv.Itoa(workers*rounds))
	waitForMetrics(t, "firn_open_snapshots 0", `firn_holds{state="granted"} 0`, "firn_held_writes 0")
}

// writeUnlessHeld starts to add 100 to the key, and returns ifHeld once that waits for a hold.
func writeUnlessHeld(t *testing.T, db *firn.DB, key string, writers *sync.WaitGroup, ifHeld error) error {
	written, isHeld := make(chan error, 1), false
	writers.Go(func() { written <- db.Add(t.Context(), key, 100) })
	waitFor(t, "the writer", func() bool {
		isHeld = hasMetrics(t, "firn_held_writes 1")
		return isHeld || len(written) > 0
	})
	if isHeld {
		return ifHeld
	}
	return <-written
}

func TestThirdAttemptHoldsOtherWritersBackUntilItEnds(t *testing.T) {
	t.Parallel()
	db := firntest.Open(t)
	for key, result := range map[string]error{"commits": nil, "fails": io.ErrUnexpectedEOF} {
		var writers sync.WaitGroup
		runs := 0
		err := db.Transact(t.Context(), func(tx *firn.Tx) error {
			if runs++; runs > 10 { // On a slow machine, the first holds may end before the writer arrives.
				return errors.New("no hold has kept the writer back")
			}
			must(t, increment(t.Context(), tx, key))
			return writeUnlessHeld(t, db, key, &writers, result)
		})
		writers.Wait()
		if err != result || runs < 3 {
			t.Fatalf("Transact returns %v after %d runs, want %v", err, runs, result)
		}
		wantValue(t, db, key, strconv.Itoa(100*runs+map[error]int{nil: 1}[result]))
		waitForMetrics(t, "firn_open_snapshots 0", `firn_holds{state="granted"} 0`)
	}
}

func TestEveryWayOutReleasesItsSnapshot(t *testing.T) {
	t.Parallel()
	url := firntest.Start(t, "--page-max", "4KiB")
	db, ctx := open(t, url), t.Context()
	for i := range 4 {
		must(t, db.Put(ctx, fmt.Sprint(i), make([]byte, 3000)))
	}
	for range db.Scan(ctx, firn.All()) {
		waitForMetrics(t, "firn_open_snapshots 1")
		break
	}
	must(t, errorOf(db.MultiGet(ctx, "0", "1", "2", "3")))
	must(t, db.Transact(ctx, func(tx *firn.Tx) error { return errorOf(tx.Get(ctx, "0")) }))
	wantError(t, db.Transact(ctx, func(tx *firn.Tx) error {
		tx.Put("", nil)
		return errorOf(tx.Get(ctx, "0"))
	}), firn.ErrInvalid)
	func() {
		defer func() { _ = recover() }()
		_ = db.Transact(ctx, func(tx *firn.Tx) error { panic(errorOf(tx.Get(ctx, "missing"))) })
	}()
	for i := range 300 {
		hasty, cancel := context.WithTimeout(ctx, time.Duration(i)*10*time.Microsecond)
		_ = db.Transact(hasty, func(tx *firn.Tx) error { return increment(hasty, tx, "hasty") })
		cancel()
	}
	waitForMetrics(t, "firn_open_snapshots 0")

	must(t, errorOf(db.Snapshot(ctx)))
	must(t, errorOf(db.Begin(ctx)))
	waitForMetrics(t, "firn_open_snapshots 2")
	must(t, db.Close())
	waitForMetrics(t, "firn_open_snapshots 0")
}

func TestHastyWritersLearnWhatWasApplied(t *testing.T) {
	t.Parallel()
	db := firntest.Open(t)
	var jobs sync.WaitGroup
	applied := make([]int, 8)
	for worker := range applied {
		must(t, db.Add(t.Context(), fmt.Sprint(worker), 0))
		jobs.Go(func() {
			for i := range 100 {
				ctx, cancel := context.WithTimeout(t.Context(), time.Duration(i*i)*time.Microsecond)
				err := db.Add(ctx, fmt.Sprint(worker), 1)
				cancel()
				outcome := firn.Applied
				if failure, ok := errors.AsType[*firn.Error](err); ok && failure.WriteID != "" {
					outcome, err = db.Settle(t.Context(), failure.WriteID)
				} else if errors.Is(err, context.DeadlineExceeded) {
					continue
				}
				if err != nil || outcome == firn.Forgotten {
					t.Errorf("the outcome is %v and %v", outcome, err)
				} else if outcome == firn.Applied {
					applied[worker]++
				}
			}
		})
	}
	jobs.Wait()
	for worker, count := range applied {
		wantValue(t, db, fmt.Sprint(worker), strconv.Itoa(count))
	}
}

func TestScanInATransactionMayEndAtTheLongestKey(t *testing.T) {
	t.Parallel()
	db, ctx := firntest.Open(t), t.Context()
	for keyspace, length := range map[*firn.Keyspace]int{db.Keyspace: 65_536, openKeyspace(t, db, "named"): 65_524} {
		key := strings.Repeat("k", length)
		must(t, keyspace.Put(ctx, key, nil))
		must(t, keyspace.Transact(ctx, func(tx *firn.Tx) error {
			for entry, err := range tx.Scan(ctx, firn.All(), firn.Limit(1)) {
				must(t, err)
				tx.Put(entry.Key, []byte("visited"))
			}
			return nil
		}))
		wantValue(t, keyspace, key, "visited")
		must(t, keyspace.DeleteRange(ctx, firn.Only(key)))
		wantError(t, errorOf(keyspace.Get(ctx, key)), firn.ErrNotFound)
	}
}

func TestTransactionMeetsKeyspacesThatComeAndGo(t *testing.T) {
	t.Parallel()
	db, ctx := firntest.Open(t), t.Context()
	dropped := openKeyspace(t, db, "dropped")
	var txs [3]*firn.Tx
	for i := range txs {
		tx, err := db.Begin(ctx)
		must(t, err)
		tx.Put("key", nil)
		txs[i] = tx
	}
	newer := openKeyspace(t, db, "newer")
	must(t, newer.Put(ctx, "key", nil))
	wantError(t, errorOf(txs[0].In(newer).Get(ctx, "key")), firn.ErrNotFound)
	wantError(t, errorOf(txs[1].In(dropped).Get(ctx, "key")), firn.ErrNotFound)
	txs[2].In(dropped).Put("key", nil)
	must(t, db.DropKeyspace(ctx, "dropped"))
	for i, want := range []error{firn.ErrConflict, firn.ErrConflict, firn.ErrNoKeyspace} {
		wantError(t, txs[i].Commit(ctx), want)
		wantError(t, txs[i].Commit(ctx), firn.ErrClosed)
	}
}

func TestTransactionsWithManyOrChangingKeysFinishBesideABusyWriter(t *testing.T) {
	t.Parallel()
	db, ctx := firntest.Open(t), t.Context()
	manyKeys := make([]string, 3000) // A hold cannot name them all.
	for i := range manyKeys {
		manyKeys[i] = fmt.Sprint("many/", i)
	}
	for name, keysOf := range map[string]func(run int) []string{
		"many":     func(int) []string { return manyKeys },
		"changing": func(run int) []string { return []string{fmt.Sprint("changing/", run)} },
	} {
		var writers sync.WaitGroup
		runs := 0
		must(t, db.Transact(ctx, func(tx *firn.Tx) error {
			if runs++; runs > 20 {
				return errors.New("no hold has kept the writer back")
			}
			keys := keysOf(runs)
			must(t, errorOf(tx.MultiGet(ctx, keys...)))
			tx.Put(name, []byte("done"))
			return writeUnlessHeld(t, db, keys[len(keys)/2], &writers, nil)
		}))
		writers.Wait()
		wantValue(t, db, name, "done")
	}
}

func TestTransactionChecksValuesThatItNoLongerKeeps(t *testing.T) {
	t.Parallel()
	db, ctx, large := firntest.Open(t), t.Context(), strings.Repeat("v", 5<<20)
	must(t, errors.Join(db.Put(ctx, "a", []byte(large)), db.Put(ctx, "b", []byte(large))))
	tx, err := db.Begin(ctx)
	must(t, err)
	wantValue(t, tx, "a", large)
	must(t, db.Delete(ctx, "a"))
	wantValue(t, tx, "b", large)
	tx.Put("c", nil)
	wantError(t, tx.Commit(ctx), firn.ErrConflict)
}

func TestMisusedTransactionLosesNoWriteInSilence(t *testing.T) {
	t.Parallel()
	url := firntest.Start(t)
	db, other := open(t, url), open(t, url)
	var ended *firn.Tx
	wantError(t, db.Transact(t.Context(), func(tx *firn.Tx) error {
		ended = tx
		return tx.Commit(t.Context())
	}), firn.ErrInvalid, "return nil")
	wantError(t, errorOf(ended.Get(t.Context(), "key")), firn.ErrClosed)
	for name, misuse := range map[string]func(){
		"a late write":             func() { ended.Put("key", nil) },
		"a keyspace of another DB": func() { ended.In(other.Keyspace) },
	} {
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("%s does not panic", name)
				}
			}()
			misuse()
		}()
	}
}

func TestScanThatEndsAtAnOwnWriteChecksTheKeysUpToIt(t *testing.T) {
	t.Parallel()
	db, ctx := firntest.Open(t), t.Context()
	for added, want := range map[string]error{"a": firn.ErrConflict, "c": nil} {
		must(t, errors.Join(db.DeleteRange(ctx, firn.All()), db.Put(ctx, "d", nil)))
		tx, err := db.Begin(ctx)
		must(t, err)
		tx.Put("b", nil)
		for _, err := range tx.Scan(ctx, firn.All(), firn.Limit(1)) {
			must(t, err)
		}
		must(t, db.Put(ctx, added, nil))
		wantError(t, tx.Commit(ctx), want)
	}
}
