// SPDX-License-Identifier: Apache-2.0

// Package firn is the client of Firn, an ordered key-value store with transactions.
//
//	db, err := firn.Open(ctx, "firn://db1,db2,db3/orders")
//	err = db.Put(ctx, "eu/17", []byte("two pots of tea"))
//	err = db.Transact(ctx, func(tx *firn.Tx) error { … })
//	for change, err := range db.Changes(ctx, after, firn.Prefix("eu/")) { … }
//
// Keys are strings with any bytes, and sort by those bytes. Every read is linearizable, and every
// transaction is strictly serializable.
//
// The package is pure Go, and talks to servers of Firn 0.6 or later. Unlike Firn's other libraries,
// it opens no directory and keeps no mirror. Package [firn.example/firn/firntest] starts a server
// for your tests.
//
// # Concurrency
//
// Open one [DB] for the whole program. The calls of concurrent goroutines share its requests, so
// many goroutines cost the cluster little more than one.
//
// # Failures
//
// A call finds another member if its own fails, and retries until its context ends or the URL's
// timeout passes. A write is applied at most once, however often it is sent.
//
// Test errors with [errors.Is]. If the context has ended, the error matches ctx.Err(). A write that
// returns an error has changed nothing, unless the error also matches [ErrUnknownOutcome]. That
// can happen whenever a context ends during a write.
package firn
