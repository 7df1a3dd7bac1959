// SPDX-License-Identifier: Apache-2.0

// Recipes shows a lock with a fencing token, a leader election, a rate limiter and a secondary
// index. They are examples, not API: copy the files that you need into your own package.
// docs/data/recipes.md says what each guarantees.
//
//	go run . firn://127.0.0.1
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"firn.example/firn"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("expected the URL of a server, such as firn://127.0.0.1")
	}
	ctx := context.Background()
	db, err := firn.Open(ctx, os.Args[1], firn.KeepChanges(time.Hour))
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	for _, show := range []func(context.Context, *firn.Keyspace) error{showLock, showElection, showLimiter, showIndex} {
		if err := show(ctx, db.Keyspace); err != nil {
			log.Fatal(err)
		}
	}
}

func showLock(ctx context.Context, db *firn.Keyspace) error {
	lock, err := Acquire(ctx, db, "report", "host-1", 15*time.Second)
	if err != nil {
		return err
	}
	fmt.Println("token", lock.Token)
	err = db.Transact(ctx, func(tx *firn.Tx) error {
		if err := lock.Check(ctx, tx); err != nil {
			return err
		}
		tx.Put("report", []byte("all is well"))
		return nil
	})
	return errors.Join(err, lock.Release(ctx))
}

func showElection(ctx context.Context, db *firn.Keyspace) error {
	return Lead(ctx, db, "scheduler", "host-1:8000", 15*time.Second, func(ctx context.Context, _ *Lock) error {
		for leader, err := range Leaders(ctx, db, "scheduler") {
			fmt.Println(leader.Owner, "leads")
			return err
		}
		return nil
	})
}

func showLimiter(ctx context.Context, db *firn.Keyspace) error {
	var answers []bool
	for range 3 {
		isAllowed, err := Allow(ctx, db, "login:ann", 2, time.Hour)
		if err != nil {
			return err
		}
		answers = append(answers, isAllowed)
	}
	fmt.Println(answers)
	return nil
}

func showIndex(ctx context.Context, db *firn.Keyspace) error {
	var cheap []Product
	err := db.Transact(ctx, func(tx *firn.Tx) (err error) {
		for _, product := range []Product{{"sencha", "tea", 900}, {"assam", "tea", 450}, {"sencha", "tea", 80}} {
			if err := PutProduct(ctx, tx, product); err != nil {
				return err
			}
		}
		cheap, err = FindProducts(ctx, tx, "tea", 0, 500)
		return err
	})
	if err == nil {
		fmt.Println(cheap)
	}
	return err
}
