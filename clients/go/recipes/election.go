// SPDX-License-Identifier: Apache-2.0

// A leader election. It is a recipe to copy, with lock.go; see docs/data/recipes.md.
//
// The leader is the holder of the lock with the election's name, and the lock's token numbers its
// term. examples/python/leader_election.py takes part in the same elections.

package main

import (
	"context"
	"errors"
	"iter"
	"log"
	"time"

	"firn.example/firn"
)

// Lead calls work whenever this candidate is elected. The context of work ends when its term is
// lost, and the candidate then runs again. If work returns earlier, or ctx ends, the candidate
// resigns. Call term.Check in each transaction.
func Lead(ctx context.Context, db *firn.Keyspace, name, candidate string, lifetime time.Duration,
	work func(ctx context.Context, term *Lock) error) error {
	for {
		term, err := Acquire(ctx, db, name, candidate, lifetime)
		if err != nil {
			return err
		}
		if isLost, err := serveTerm(ctx, term, work); !isLost {
			return err
		}
	}
}

func serveTerm(ctx context.Context, term *Lock, work func(context.Context, *Lock) error) (isLost bool, _ error) {
	defer func() {
		if err := term.Release(context.WithoutCancel(ctx)); err != nil {
			log.Printf("election %q: the term is left to expire: %v", term.name, err)
		}
	}()
	working, stop := context.WithCancel(ctx)
	defer stop()
	context.AfterFunc(term.Context(), stop)
	err := work(working, term)
	return term.Context().Err() != nil || errors.Is(err, ErrLockLost), err
}

// Leaders yields the leader, and then each new one. The zero Holder means that there is no leader.
func Leaders(ctx context.Context, db *firn.Keyspace, name string) iter.Seq2[Holder, error] {
	return func(yield func(Holder, error) bool) {
		last := Holder{Token: -1}
		for leader, err := range WatchHolder(ctx, db, name) {
			if (leader != last || err != nil) && !yield(leader, err) {
				return
			}
			last = leader
		}
	}
}
