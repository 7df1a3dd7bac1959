// SPDX-License-Identifier: Apache-2.0

// Runs random calls from several goroutines on one DB, until its input ends. It prints what they saw
// in the format of tests/serializability/history.go. The arguments are a URL and a seed.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"time"

	"firn.example/firn"
	"golang.org/x/sys/unix"
)

const (
	workers = 5
	// The workers start their calls at multiples of this, so that the calls share requests. It also
	// keeps the history short enough for the search.
	beat = 40 * time.Millisecond
)

type entry struct {
	Call     int64   `json:"call"`
	Return   int64   `json:"return"`
	Optional bool    `json:"optional"`
	Reads    []read  `json:"reads,omitempty"`
	Writes   []write `json:"writes,omitempty"`
	Note     string  `json:"note"`
}

// now has the clock of Python's time.monotonic_ns.
func now() int64 {
	var moment unix.Timespec
	check(unix.ClockGettime(unix.CLOCK_MONOTONIC, &moment))
	return moment.Nano()
}

var outputMutex sync.Mutex

// record takes the present time for an entry without a return.
func record(e entry) {
	if e.Return == 0 {
		e.Return = now()
	}
	e.Note = "Go " + e.Note
	outputMutex.Lock()
	defer outputMutex.Unlock()
	check(json.NewEncoder(os.Stdout).Encode(e))
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

// checkExpected ends the program at an error that no fault explains.
func checkExpected(err error) {
	for _, expected := range []error{
		context.Canceled, firn.ErrConflict, firn.ErrSnapshotLost, firn.ErrUnavailable, firn.ErrUnknownOutcome,
	} {
		if errors.Is(err, expected) {
			return
		}
	}
	check(err)
}

// insist repeats the call until it succeeds.
func insist[T any](call func(context.Context) (T, error)) T {
	for {
		result, err := call(context.Background())
		if err == nil {
			return result
		}
		checkExpected(err)
	}
}

func main() {
	seed, err := strconv.ParseUint(os.Args[2], 10, 64)
	check(err)
	db := insist(func(ctx context.Context) (*firn.DB, error) { return firn.Open(ctx, os.Args[1]) })
	keyspaces := map[string]*firn.Keyspace{"": db.Keyspace}
	for _, name := range keyspaceNames[1:] {
		keyspaces[name] = insist(func(ctx context.Context) (*firn.Keyspace, error) {
			return db.OpenKeyspace(ctx, name)
		})
	}

	running, stop := context.WithCancel(context.Background())
	var group sync.WaitGroup
	for number := range uint64(workers) {
		w := worker{db: db, keyspaces: keyspaces, picker: picker{rand.New(rand.NewPCG(seed, number))}}
		group.Go(func() {
			for running.Err() == nil {
				time.Sleep(time.Until(time.Now().Truncate(beat).Add(beat)))
				w.act()
			}
		})
	}
	_, err = io.Copy(io.Discard, os.Stdin)
	check(err)
	stop()
	group.Wait()
	check(db.Close())
}
