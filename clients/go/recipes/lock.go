// SPDX-License-Identifier: Apache-2.0

// A lock with a fencing token. It is a recipe to copy; see docs/data/recipes.md.
//
// A lock has two keys. One names the holder, and expires unless the holder renews it. The other has
// the latest token, and is permanent even in a keyspace that has a lifetime.
// examples/python/fenced_lock.py uses the same keys and values.

package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"iter"
	"log"
	"strconv"
	"time"

	"firn.example/firn"
)

// ErrLockLost says that the lock has been released, has had another holder, or may have expired.
var ErrLockLost = errors.New("lock lost")

// A key can return without a change, if the cluster's clock is corrected.
const freeWait = time.Minute

// A Holder is the value of a held lock. The zero Holder stands for a free lock.
type Holder struct {
	Owner      string `json:"owner"`
	Token      int64  `json:"token"` // Is higher than that of every earlier holder.
	LifetimeMs int64  `json:"lifetime_ms"`
	// ID is random, so that a holder recognizes its own write after an unknown outcome.
	ID string `json:"id"`
}

func (h Holder) lifetime() time.Duration { return time.Duration(h.LifetimeMs) * time.Millisecond }

// A Lock renews itself in the background, until it is released or lost.
type Lock struct {
	Holder
	db   *firn.Keyspace
	name string
	held context.Context
	lose context.CancelCauseFunc
}

// Acquire waits for the lock. The context covers only that wait.
func Acquire(ctx context.Context, db *firn.Keyspace, name, owner string, lifetime time.Duration) (*Lock, error) {
	if lifetime < time.Millisecond {
		return nil, errors.New("the lifetime of a lock must be at least a millisecond")
	}
	l := &Lock{Owner: owner, LifetimeMs: lifetime.Milliseconds(), ID: rand.Text(), db: db, name: name}
	for holder, err := range WatchHolder(ctx, db, name) {
		if err != nil {
			return nil, err
		}
		for holder == (Holder{}) {
			// The lifetime counts from the commit, so it cannot end before a lifetime from now.
			start := time.Now()
			err := db.Transact(ctx, func(tx *firn.Tx) error { return l.take(ctx, tx) })
			if errors.Is(err, ErrLockLost) {
				break
			} else if err != nil && !isOutage(ctx, name, err) {
				return nil, err
			} else if err == nil {
				l.held, l.lose = context.WithCancelCause(context.WithoutCancel(ctx))
				go l.keepRenewing(start)
				return l, nil
			}
		}
	}
	panic("WatchHolder ends only with an error")
}

// Context ends with the cause ErrLockLost once the lock is released or may have expired.
func (l *Lock) Context() context.Context { return l.held }

// Check lets the transaction commit only before the release, and before the next holder.
func (l *Lock) Check(ctx context.Context, tx *firn.Tx) error {
	token, err := readToken(ctx, tx, l.name)
	if err == nil && token != l.Token {
		return ErrLockLost
	}
	return err
}

// Release does nothing if the lock has had another holder. After an error, it is left to expire.
func (l *Lock) Release(ctx context.Context) error {
	l.lose(ErrLockLost)
	return l.db.Transact(ctx, func(tx *firn.Tx) error {
		token, err := readToken(ctx, tx, l.name)
		if token == l.Token {
			tx.Delete(holderKey(l.name))
			tx.Add(tokenKey(l.name), 1)
		}
		return err
	})
}

func (l *Lock) take(ctx context.Context, tx *firn.Tx) error {
	holder, err := parseHolder(tx.Get(ctx, holderKey(l.name)))
	if err != nil {
		return err
	}
	if holder != (Holder{}) {
		if holder.ID == l.ID {
			l.Token = holder.Token
		}
		return l.renew(ctx, tx)
	}
	latest, err := readToken(ctx, tx, l.name)
	if err != nil {
		return err
	}
	l.Token = latest + 1
	tx.Put(tokenKey(l.name), strconv.AppendInt(nil, l.Token, 10), firn.NeverExpire())
	return l.store(tx)
}

func (l *Lock) renew(ctx context.Context, tx *firn.Tx) error {
	if holder, err := parseHolder(tx.Get(ctx, holderKey(l.name))); err != nil {
		return err
	} else if holder.ID != l.ID {
		return ErrLockLost
	}
	return l.store(tx)
}

func (l *Lock) store(tx *firn.Tx) error {
	value, err := json.Marshal(l.Holder)
	tx.Put(holderKey(l.name), value, firn.ExpireAfter(l.lifetime()))
	return err
}

func (l *Lock) keepRenewing(renewed time.Time) {
	defer l.lose(ErrLockLost)
	for {
		select {
		case <-l.held.Done():
			return
		case <-time.After(time.Until(renewed.Add(l.lifetime() / 3))):
		}
		start := time.Now()
		// A renewal can outlast the lock, even with a deadline.
		alarm := time.AfterFunc(renewed.Add(l.lifetime()).Sub(start), func() { l.lose(ErrLockLost) })
		err := l.db.Transact(l.held, func(tx *firn.Tx) error { return l.renew(l.held, tx) })
		if !alarm.Stop() || err != nil && !isOutage(l.held, l.name, err) {
			return
		} else if err == nil {
			renewed = start
		}
	}
}

// WatchHolder yields the holder, and again whenever it may have changed. It ends only with an error.
func WatchHolder(ctx context.Context, db *firn.Keyspace, name string) iter.Seq2[Holder, error] {
	return func(yield func(Holder, error) bool) {
		for {
			// The watch starts at or before the read, so it misses no change.
			revision, err := db.Revision(ctx)
			var holder Holder
			if err == nil {
				holder, err = parseHolder(db.Get(ctx, holderKey(name)))
			}
			if err == nil {
				if !yield(holder, nil) {
					return
				}
				err = awaitChange(ctx, db, name, holder, revision)
			}
			if err != nil && !isOutage(ctx, name, err) {
				yield(Holder{}, err)
				return
			}
		}
	}
}

func awaitChange(ctx context.Context, db *firn.Keyspace, name string, holder Holder, after uint64) error {
	// No change reports an expiry. But a holder that writes nothing for a whole lifetime has expired,
	// whatever this machine's time of day is.
	quiet := freeWait
	if holder != (Holder{}) {
		quiet = holder.lifetime() * 11 / 10
	}
	watch, stop := context.WithCancel(ctx)
	defer stop()
	alarm := time.AfterFunc(quiet, stop)
	defer alarm.Stop()
	for change, err := range db.Changes(watch, after, firn.Only(holderKey(name))) {
		if watch.Err() != nil {
			break
		} else if errors.Is(err, firn.ErrChangesLost) {
			log.Printf("lock %q: %v", name, err)
			alarm.Reset(time.Second)
			<-watch.Done()
		} else if next, err := parseHolder(change.Value, err); err != nil || next != holder {
			return err
		} else {
			alarm.Reset(quiet) // It was a renewal.
		}
	}
	return ctx.Err()
}

// isOutage logs an error after which the call is worth repeating.
func isOutage(ctx context.Context, name string, err error) bool {
	is := ctx.Err() == nil && (errors.Is(err, firn.ErrUnavailable) ||
		errors.Is(err, firn.ErrUnknownOutcome) || errors.Is(err, firn.ErrSnapshotLost))
	if is {
		log.Printf("lock %q: %v", name, err)
	}
	return is
}

func holderKey(name string) string { return firn.TupleKey("lock", name, "holder") }
func tokenKey(name string) string  { return firn.TupleKey("lock", name, "token") }

// parseHolder takes the results of a get.
func parseHolder(value []byte, err error) (holder Holder, _ error) {
	if err == nil && len(value) > 0 {
		err = json.Unmarshal(value, &holder)
	} else if errors.Is(err, firn.ErrNotFound) {
		err = nil
	}
	return holder, err
}

func readToken(ctx context.Context, tx *firn.Tx, name string) (int64, error) {
	value, err := tx.Get(ctx, tokenKey(name))
	if errors.Is(err, firn.ErrNotFound) {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	return strconv.ParseInt(string(value), 10, 64)
}
