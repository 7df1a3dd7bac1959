// SPDX-License-Identifier: Apache-2.0

// This program moves money between two accounts in one transaction, and prints the accounts.
// docs/library/go.md says how to add the module to your own.
//
//	go run . firn://127.0.0.1
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"

	"firn.example/firn"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: go run . firn://HOST[,HOST...]")
	}
	if err := run(context.Background(), os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, url string) error {
	db, err := firn.Open(ctx, url)
	if err != nil {
		return err
	}
	defer db.Close()

	batch := db.NewBatch()
	batch.Put("example/ann", []byte("100"))
	batch.Put("example/bob", []byte("100"))
	if err := batch.Commit(ctx); err != nil {
		return err
	}
	if err := transfer(ctx, db, "example/ann", "example/bob", 30); err != nil {
		return err
	}
	for entry, err := range db.Scan(ctx, firn.Prefix("example/")) {
		if err != nil {
			return err
		}
		fmt.Println(entry.Key, string(entry.Value))
	}
	return nil
}

// transfer reads only the paying account, so payments into the other never conflict with it.
func transfer(ctx context.Context, db *firn.DB, from, to string, amount int64) error {
	return db.Transact(ctx, func(tx *firn.Tx) error {
		value, err := tx.Get(ctx, from)
		if err != nil {
			return err
		}
		balance, err := strconv.ParseInt(string(value), 10, 64)
		if err != nil {
			return err
		}
		if balance < amount {
			return fmt.Errorf("%s has only %d", from, balance)
		}
		tx.Add(from, -amount)
		tx.Add(to, amount)
		return nil
	})
}
