// SPDX-License-Identifier: Apache-2.0

// Runs go-datastore's suite on the Go client.
package datastore_test

import (
	"testing"

	"firn.example/firn/firntest"
	ds "github.com/ipfs/go-datastore"
	dstest "github.com/ipfs/go-datastore/test"
)

func TestDatabasePassesTheSuite(t *testing.T) {
	t.Parallel()
	db := firntest.Open(t)
	var store ds.Batching = database{reader{db}, db} // Otherwise the suite leaves out its batches.
	dstest.SubtestAll(t, store)
}

// The suite has no tests for transactions, so all of it runs inside one, which reads its own writes.
func TestTransactionPassesTheSuite(t *testing.T) {
	t.Parallel()
	tx, err := firntest.Open(t).Begin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer tx.Rollback()
	dstest.SubtestAll(t, transaction{reader{tx}, writer{tx}})
}
