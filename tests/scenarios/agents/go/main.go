// SPDX-License-Identifier: Apache-2.0

// The scenarios' agent for Go. ../../agent.py defines the protocol.
package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"firn.example/firn"
)

var variants = map[string][]firn.Option{
	"read_only": {firn.ReadOnly()},
	"reader":    {firn.ReadOnly()},
	"changes":   {firn.KeepChanges(time.Hour)},
}

var changeKinds = map[firn.ChangeKind]string{
	firn.ChangePut: "put", firn.ChangeDelete: "delete", firn.ChangeDeleteRange: "delete_range",
	firn.ChangeAdd: "add", firn.ChangeAppend: "append",
}

var outcomes = map[firn.Outcome]string{
	firn.Applied: "applied", firn.NeverApplied: "never applied", firn.Forgotten: "forgotten",
}

type agent struct {
	db       *firn.DB
	batch    *firn.Batch
	tx       *firn.Tx
	snapshot *firn.Snapshot
	gets     sync.WaitGroup // Those of start_get, which a close must end.
}

func (a *agent) execute(ctx context.Context, r request) (results []any, err error) {
	switch r.text(0) {
	case "open":
		a.db, err = firn.Open(ctx, r.text(1), variants[r.text(2)]...)
	case "close":
		if a.db != nil {
			err = a.db.Close()
		}
		a.gets.Wait()
		*a = agent{}
	case "describe":
		named, err := a.db.OpenKeyspace(ctx, "named")
		for _, value := range []any{a.db, *a.db, named} {
			results = append(results, describe(value))
		}
		return results, err
	case "begin":
		return a.begin(ctx, r.text(1))
	case "commit":
		if r.text(1) == "batch" {
			return nil, a.batch.Commit(ctx)
		}
		err = a.tx.Commit(ctx)
	case "transact":
		err = a.db.Transact(ctx, func(tx *firn.Tx) error { return a.serveBody(ctx, tx) })
	case "count":
		failures := make([]error, r.number(1))
		var workers sync.WaitGroup
		for i := range failures {
			workers.Go(func() { failures[i] = countToGoal(ctx, a.db) })
		}
		workers.Wait()
		err = errors.Join(failures...)
	case "start_get":
		key := r.text(1)
		a.gets.Go(func() { _, _ = a.db.Get(ctx, key) })
	case "changes":
		return a.changes(ctx, uint64(r.number(1)))
	case "watch":
		return a.watch(ctx, uint64(r.number(1)), r.text(2), r.duration(3))
	case "settle":
		outcome, err := a.db.Settle(ctx, r.text(1))
		return []any{outcomes[outcome]}, err
	case "keyspaces":
		names, err := a.db.Keyspaces(ctx)
		for _, name := range names {
			results = append(results, name)
		}
		return results, err
	case "drop_keyspace":
		err = a.db.DropKeyspace(ctx, r.text(1))
	case "tuple_key":
		results = []any{firn.TupleKey(r.text(1), r.number(2))}
	default:
		return a.access(ctx, r)
	}
	return results, err
}

func (a *agent) begin(ctx context.Context, target string) (results []any, err error) {
	switch target {
	case "batch":
		a.batch = a.db.NewBatch()
	case "transaction":
		if a.tx != nil {
			a.tx.Rollback()
		}
		a.tx, err = a.db.Begin(ctx)
	default:
		if a.snapshot != nil {
			a.snapshot.Close()
		}
		if a.snapshot, err = a.db.Snapshot(ctx); err == nil {
			results = []any{a.snapshot.Revision()}
		}
	}
	return results, err
}

func (a *agent) serveBody(ctx context.Context, tx *firn.Tx) error {
	a.tx = tx
	reply("attempt")
	for r := range requests {
		switch r.text(0) {
		case "return":
			return nil
		case "raise":
			return errors.New("gave up")
		}
		results, err := a.access(ctx, r)
		if err != nil {
			return err
		}
		reply("ok", results...)
	}
	panic("the input has ended inside a transaction")
}

func countToGoal(ctx context.Context, db *firn.DB) error {
	for {
		var isBelow bool
		err := db.Transact(ctx, func(tx *firn.Tx) error {
			counter, err := tx.Get(ctx, "counter")
			if err != nil {
				return err
			}
			goal, err := tx.Get(ctx, "goal")
			if err != nil {
				return err
			}
			if isBelow = numberIn(counter) < numberIn(goal); isBelow {
				tx.Put("counter", strconv.AppendInt(nil, numberIn(counter)+1, 10))
			}
			return nil
		})
		if err != nil || !isBelow {
			return err
		}
		if err := db.Add(ctx, "sum", 1); err != nil {
			return err
		}
	}
}

func (a *agent) changes(ctx context.Context, after uint64) (results []any, err error) {
	for change, err := range a.db.AllChanges(ctx, after, firn.Progress()) {
		if err != nil || change.Kind == firn.ChangeProgress {
			return results, err
		}
		key, value, endsCommit := change.Key, any(string(change.Value)), 0
		switch change.Kind {
		case firn.ChangeAdd:
			value = change.Delta
		case firn.ChangeDeleteRange:
			start, end, hasEnd := change.Range.Bounds()
			if key, value = start, end; !hasEnd {
				value = nil
			}
		}
		if change.EndsCommit {
			endsCommit = 1
		}
		results = append(results, change.Revision, changeKinds[change.Kind], change.Keyspace, key, value,
			endsCommit, milliseconds(change.Expires), milliseconds(change.Time))
	}
	panic("the changes have ended without an error")
}

func (a *agent) watch(ctx context.Context, after uint64, prefix string, wait time.Duration) (values []any, err error) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for change, err := range a.db.Changes(ctx, after, firn.Prefix(prefix)) {
		if err != nil || len(change.Value) == 0 {
			return values, err
		}
		values = append(values, change.Value)
	}
	panic("the changes have ended without an error")
}

// describe has every way in which a program may print the value.
func describe(value any) string { return fmt.Sprintf("%[1]v %+[1]v %#[1]v", value) }

func main() {
	var a agent
	for r := range requests {
		if results, err := a.execute(context.Background(), r); err != nil {
			replyError(err)
		} else {
			reply("ok", results...)
		}
	}
}
