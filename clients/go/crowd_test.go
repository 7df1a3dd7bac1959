// SPDX-License-Identifier: Apache-2.0

// More calls wait than a connection has streams. The server allows as few as HAProxy does.

package firn_test

import (
	"context"
	"strconv"
	"sync"
	"testing"
	"time"

	"firn.example/firn"
	"firn.example/firn/firntest"
)

func openWithFewStreams(t *testing.T) *firn.DB {
	return open(t, firntest.Start(t, "--streams-max", "100")+"?timeout=1m", firn.KeepChanges(time.Hour))
}

func TestManyWatchesLeaveRoomForOtherCalls(t *testing.T) {
	t.Parallel()
	const watches = 250
	db := openWithFewStreams(t)
	start, err := db.Revision(t.Context())
	must(t, err)
	var waiting, done sync.WaitGroup
	waiting.Add(watches)
	for range watches {
		done.Go(func() {
			isWaiting := sync.OnceFunc(waiting.Done)
			defer isWaiting()
			for change, err := range db.Changes(t.Context(), start, firn.All(), firn.Progress()) {
				if isWaiting(); err != nil {
					t.Error(err)
				}
				if change.Key == "last" {
					return
				}
			}
		})
	}
	waiting.Wait()
	must(t, db.Put(t.Context(), "last", nil))
	done.Wait()
}

func TestThousandTransactionsOnOneKeyAllCommit(t *testing.T) {
	t.Parallel()
	const workers = 1000
	db := openWithFewStreams(t)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var jobs sync.WaitGroup
	for range workers {
		jobs.Go(func() {
			if err := db.Transact(ctx, func(tx *firn.Tx) error { return increment(ctx, tx, "hot") }); err != nil {
				t.Error(err)
			}
		})
	}
	jobs.Wait()
	wantValue(t, db, "hot", strconv.Itoa(workers))
}
