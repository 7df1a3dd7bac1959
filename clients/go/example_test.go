// SPDX-License-Identifier: Apache-2.0

package firn_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"time"

	"firn.example/firn"
)

func ExampleOpen() {
	ctx := context.Background()
	db, err := firn.Open(ctx, os.Getenv("DATABASE_URL")) // Such as firn://db1,db2,db3
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()

	if err := db.Put(ctx, "greeting", []byte("hello"), firn.ExpireAfter(time.Hour)); err != nil {
		log.Fatal(err)
	}
	for _, key := range []string{"greeting", "farewell"} {
		switch value, err := db.Get(ctx, key); {
		case errors.Is(err, firn.ErrNotFound):
			fmt.Println(key, "is missing")
		case err != nil:
			log.Fatal(err)
		default:
			fmt.Println(key, "is", string(value))
		}
	}
	// Output:
	// greeting is hello
	// farewell is missing
}

func ExampleKeyspace_Transact() {
	ctx := context.Background()
	db, err := firn.Open(ctx, os.Getenv("DATABASE_URL")+"/accounts")
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	if err := db.Put(ctx, "ann", []byte("100")); err != nil {
		log.Fatal(err)
	}

	transfer := func(from, to string, amount int64) error {
		return db.Transact(ctx, func(tx *firn.Tx) error {
			value, err := tx.Get(ctx, from)
			if err != nil {
				return err
			}
			if balance, _ := strconv.ParseInt(string(value), 10, 64); balance < amount {
				return fmt.Errorf("%s has only %d", from, balance)
			}
			tx.Add(from, -amount)
			tx.Add(to, amount)
			return nil
		})
	}
	fmt.Println(transfer("ann", "bob", 70))
	fmt.Println(transfer("ann", "bob", 70))
	// Output:
	// <nil>
	// ann has only 30
}

func ExampleKeyspace_Scan() {
	ctx := context.Background()
	db, err := firn.Open(ctx, os.Getenv("DATABASE_URL")+"/orders")
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	for key, order := range map[string]string{"eu/1": "tea", "eu/2": "coffee", "eu/3": "cocoa", "us/1": "juice"} {
		if err := db.Put(ctx, key, []byte(order)); err != nil {
			log.Fatal(err)
		}
	}

	for entry, err := range db.Scan(ctx, firn.Prefix("eu/"), firn.Reverse(), firn.Limit(2)) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(entry.Key, string(entry.Value))
	}
	// Output:
	// eu/3 cocoa
	// eu/2 coffee
}

func ExampleKeyspace_Changes() {
	ctx := context.Background()
	db, err := firn.Open(ctx, os.Getenv("DATABASE_URL")+"/stock", firn.KeepChanges(time.Hour))
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	after, err := db.Revision(ctx)
	if err != nil {
		log.Fatal(err)
	}
	if err := errors.Join(db.Add(ctx, "eu/tea", 5), db.Add(ctx, "us/tea", 2), db.Delete(ctx, "eu/tea")); err != nil {
		log.Fatal(err)
	}

	for change, err := range db.Changes(ctx, after, firn.Prefix("eu/"), firn.Progress()) {
		if err != nil {
			log.Fatal(err)
		}
		if change.Kind == firn.ChangeProgress {
			break // Otherwise the loop waits for more.
		}
		fmt.Println(change.Kind, change.Key)
	}
	// Output:
	// add eu/tea
	// delete eu/tea
}

func ExampleBatch() {
	ctx := context.Background()
	db, err := firn.Open(ctx, os.Getenv("DATABASE_URL")+"/users")
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	totals, err := db.OpenKeyspace(ctx, "totals")
	if err != nil {
		log.Fatal(err)
	}

	batch := db.NewBatch()
	for _, name := range []string{"ann", "bob"} {
		batch.Put(name, []byte(name+"@example.org"))
		batch.In(totals).Add("users", 1)
	}
	if err := batch.Commit(ctx); err != nil {
		log.Fatal(err)
	}
	total, err := totals.Get(ctx, "users")
	fmt.Println(string(total), err)
	// Output: 2 <nil>
}

func ExampleDB_Settle() {
	ctx := context.Background()
	db, err := firn.Open(ctx, os.Getenv("DATABASE_URL")+"/payments")
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()

	// The deadline may pass before the write is sent, while it is in flight, or after it.
	hurried, cancel := context.WithTimeout(ctx, time.Millisecond)
	defer cancel()
	err = db.Add(hurried, "paid", 20)
	mustRepeat := err != nil
	if failure, ok := errors.AsType[*firn.Error](err); ok && errors.Is(err, firn.ErrUnknownOutcome) {
		outcome, err := db.Settle(ctx, failure.WriteID)
		if err != nil || outcome == firn.Forgotten {
			log.Fatalf("check write %s by hand: %v", failure.WriteID, err)
		}
		mustRepeat = outcome == firn.NeverApplied
	}
	if mustRepeat {
		if err := db.Add(ctx, "paid", 20); err != nil {
			log.Fatal(err)
		}
	}
	paid, err := db.Get(ctx, "paid")
	fmt.Println(string(paid), err)
	// Output: 20 <nil>
}

func ExampleTupleKey() {
	cheap, dear := firn.TupleKey("order", "ann", 9.5), firn.TupleKey("order", "ann", 10.0)
	fmt.Println(cheap < dear, firn.TupleRange("order", "ann").Contains(dear))

	var customer string
	var price float64
	if err := firn.ParseTupleKey(cheap, nil, &customer, &price); err != nil {
		log.Fatal(err)
	}
	fmt.Println(customer, price)
	// Output:
	// true true
	// ann 9.5
}
