// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"math"
	"os"
	"strconv"
	"time"

	"firn.example/firn"
	"golang.org/x/sys/unix"
)

type worker struct {
	picker
	db          *firn.DB
	keyspaces   map[string]*firn.Keyspace
	counter     string             // The key of its commits' number. No other write touches it.
	writesAlone bool               // It also makes writes outside batches and transactions.
	cancel      context.CancelFunc // Of the current action.
}

func (w *worker) act() {
	actions := []func(context.Context) error{
		w.transact, w.transact, w.transact, w.beginAndCommit, w.readSnapshot, w.read, w.writeBatch,
	}
	if w.writesAlone {
		actions = append(actions, w.write, w.write, w.write, w.write)
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	w.cancel = cancel
	checkExpected(actions[w.IntN(len(actions))](ctx))
}

// disturb sometimes cancels the action or cuts the connections, up to 16 ms from now.
func (w *worker) disturb() {
	delay := time.Duration(math.Exp2(w.Float64()*8) * float64(time.Millisecond) / 16)
	if w.oneIn(8) {
		time.AfterFunc(delay, w.cancel)
	} else if w.oneIn(60) {
		time.AfterFunc(delay, cutConnections)
	}
}

// cutConnections shuts down this program's sockets, which all belong to the DB. The cluster's faults
// alone would rarely fall between a write and its response.
func cutConnections() {
	files, err := os.ReadDir("/proc/self/fd")
	check(err)
	for _, file := range files {
		if descriptor, _ := strconv.Atoi(file.Name()); descriptor > unix.Stderr {
			_ = unix.Shutdown(descriptor, unix.SHUT_RDWR) // It fails for other kinds of files.
		}
	}
}

func (w *worker) read(ctx context.Context) error {
	w.disturb()
	name, call := w.pickKeyspace(), now()
	reads, err := w.readOnce(ctx, w.keyspaces[name], name)
	if err == nil {
		record(entry{Call: call, Reads: reads, Note: "read"})
	}
	return err
}

// readSeveral records its reads as those of one state, whatever becomes of their transaction.
func (w *worker) readSeveral(ctx context.Context, e entry, in func(*firn.Keyspace) reader) ([]read, error) {
	for range 1 + w.IntN(3) {
		name := w.pickKeyspace()
		reads, err := w.readOnce(ctx, in(w.keyspaces[name]), name)
		if err != nil {
			return nil, err
		}
		e.Reads = append(e.Reads, reads...)
	}
	record(e)
	return e.Reads, nil
}

func (w *worker) readSnapshot(ctx context.Context) error {
	w.disturb()
	call := now()
	snapshot, err := w.db.Snapshot(ctx)
	if err != nil {
		return err
	}
	defer snapshot.Close()
	_, err = w.readSeveral(ctx, entry{Call: call, Return: now(), Note: "snapshot"},
		func(keyspace *firn.Keyspace) reader { return snapshot.In(keyspace) })
	return err
}

func (w *worker) write(ctx context.Context) error {
	one := w.pickWrite()
	e := w.startCommit("write", nil, []write{one})
	return w.finishCommit(e, e.Writes[0].sendTo(ctx, w.keyspaces[one.Keyspace]))
}

// pickWrites also counts the commit, so that each read of all keys shows whether it has applied.
// Other writes could hide it, and the search would try each place for a commit that a fault has stalled.
func (w *worker) pickWrites(count int) (writes []write) {
	for range count {
		writes = append(writes, w.pickWrite())
	}
	if count > 0 {
		writes = append(writes, write{Key: w.counter, Op: "add", Value: "1", number: 1})
	}
	return writes
}

func (w *worker) writeBatch(ctx context.Context) error {
	batch := w.db.NewBatch()
	writes := w.pickWrites(2)
	for _, each := range writes {
		each.addTo(batch.In(w.keyspaces[each.Keyspace]))
	}
	e := w.startCommit("batch", nil, writes)
	return w.finishCommit(e, batch.Commit(ctx))
}

func (w *worker) transact(ctx context.Context) error {
	var last entry
	err := w.db.Transact(ctx, func(tx *firn.Tx) (err error) {
		last, err = w.fill(ctx, tx, entry{Call: now()}, "Transact")
		return err
	})
	return w.finishCommit(last, err)
}

func (w *worker) beginAndCommit(ctx context.Context) error {
	call := now()
	tx, err := w.db.Begin(ctx)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	e, err := w.fill(ctx, tx, entry{Call: call, Return: now()}, "Commit")
	if err != nil {
		return err
	}
	return w.finishCommit(e, tx.Commit(ctx))
}

// fill reads and writes in a transaction whose state is from the time of `begun`.
func (w *worker) fill(ctx context.Context, tx *firn.Tx, begun entry, note string) (entry, error) {
	w.disturb()
	begun.Note = "attempt"
	reads, err := w.readSeveral(ctx, begun, func(keyspace *firn.Keyspace) reader { return tx.In(keyspace) })
	if err != nil {
		return entry{}, err
	}
	writes := w.pickWrites(w.IntN(4))
	for _, each := range writes {
		each.addTo(tx.In(w.keyspaces[each.Keyspace]))
	}
	return w.startCommit(note, reads, writes), nil
}

func (w *worker) startCommit(note string, reads []read, writes []write) entry {
	w.disturb()
	return entry{Call: now(), Reads: reads, Writes: writes, Note: note}
}

// finishCommit records a commit unless the client says that it was not applied. After an unknown
// outcome, it follows either of the error's advices.
func (w *worker) finishCommit(e entry, err error) error {
	details, hasDetails := errors.AsType[*firn.Error](err)
	switch {
	case err == nil && len(e.Writes) > 0:
		record(e)
	case hasDetails && details.Cause == "CAUSE_INVALID_ADD": // It has met an appended value.
	case !errors.Is(err, firn.ErrUnknownOutcome) || !hasDetails:
		return err
	case w.oneIn(2):
		outcome := insist(func(ctx context.Context) (firn.Outcome, error) {
			return w.db.Settle(ctx, details.WriteID)
		})
		if outcome != firn.NeverApplied {
			e.Optional, e.Note = outcome == firn.Forgotten, "settled commit"
			record(e)
		}
	default:
		insist(func(ctx context.Context) (int, error) { return w.db.Count(ctx, firn.Only(w.counter)) })
		e.Optional, e.Note = true, "unsettled commit"
		record(e)
	}
	return nil
}
