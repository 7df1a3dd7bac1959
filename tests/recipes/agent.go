// SPDX-License-Identifier: Apache-2.0

// agent.py in Go. mixed_test.py builds it in place of clients/go/recipes/main.go.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"strconv"
	"time"

	"firn.example/firn"
)

var ctx = context.Background()

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// writeUntilRefused ignores the lock's context, as a careless holder would.
func writeUntilRefused(db *firn.Keyspace, lock *Lock) {
	fmt.Println("token", lock.Token)
	for {
		err := db.Transact(ctx, func(tx *firn.Tx) error {
			tx.Append("journal", fmt.Appendf(nil, "%d ", lock.Token))
			return lock.Check(ctx, tx)
		})
		if errors.Is(err, ErrLockLost) {
			break
		}
		check(err)
	}
	fmt.Println("refused", lock.Token)
}

func awaitStart(db *firn.Keyspace) {
	revision := must(db.Revision(ctx))
	fmt.Println("ready")
	for _, err := range db.Changes(ctx, revision, firn.Only("start")) {
		check(err)
		return
	}
}

func main() {
	db := must(firn.Open(ctx, os.Args[1], firn.KeepChanges(time.Hour))).Keyspace
	job, owner, number := os.Args[2], os.Args[3], must(strconv.Atoi(os.Args[4]))
	lifetime := time.Duration(number) * time.Millisecond
	switch job {
	case "hold":
		lock := must(Acquire(ctx, db, "a", owner, lifetime))
		fmt.Println("token", lock.Token)
		<-lock.Context().Done()
		fmt.Println("lost", lock.Token)
	case "lead":
		check(Lead(ctx, db, "a", owner, lifetime, func(working context.Context, term *Lock) error {
			writeUntilRefused(db, term)
			<-working.Done()
			fmt.Println("lost", term.Token)
			return nil
		}))
	case "observe":
		for leader, err := range Leaders(ctx, db, "a") {
			if check(err); leader != (Holder{}) {
				fmt.Println("leader", leader.Owner, leader.Token)
			}
		}
	case "count":
		awaitStart(db)
		for range number {
			lock := must(Acquire(ctx, db, "a", owner, time.Hour)) // Only the lock protects this write.
			check(db.Put(ctx, "journal", fmt.Appendf(must(db.MultiGet(ctx, "journal"))[0], "%d ", lock.Token)))
			check(lock.Release(ctx))
		}
	case "allow":
		awaitStart(db)
		allowed := 0
		for range number {
			if must(Allow(ctx, db, "a", number, time.Hour)) {
				allowed++
			}
		}
		fmt.Println("allowed", allowed)
	case "churn":
		awaitStart(db)
		for step := range number {
			product := Product{fmt.Sprint("é", rand.IntN(8)), "tea", rand.Int64N(601) - 300}
			check(db.Transact(ctx, func(tx *firn.Tx) error {
				if step%4 == 0 {
					return DeleteProduct(ctx, tx, product.ID)
				}
				return PutProduct(ctx, tx, product)
			}))
		}
	case "find":
		for _, product := range must(FindProducts(ctx, must(db.Begin(ctx)), "tea", int64(-number), int64(number))) {
			fmt.Println(product.ID, product.Price)
		}
	}
}
