// SPDX-License-Identifier: Apache-2.0

// The reads and writes, whose requests start with a target and a keyspace.

package main

import (
	"context"
	"errors"
	"iter"

	"firn.example/firn"
)

// A reader is a keyspace, a snapshot or a transaction.
type reader interface {
	Get(context.Context, string) ([]byte, error)
	MultiGet(context.Context, ...string) ([][]byte, error)
	Scan(context.Context, firn.Range, ...firn.ScanOption) iter.Seq2[firn.Entry, error]
}

// A collector is a batch or a transaction.
type collector interface {
	Put(string, []byte, ...firn.Expiry)
	Delete(string)
	DeleteRange(firn.Range)
	Add(string, int64, ...firn.Expiry)
	Append(string, []byte, ...firn.Expiry)
}

func (a *agent) access(ctx context.Context, r request) (results []any, err error) {
	command, target, keyspace := r.text(0), r.text(1), a.db.Keyspace
	if name := r.text(2); name != "" {
		if keyspace, err = a.db.OpenKeyspace(ctx, name); err != nil {
			return nil, err
		}
	}
	isRead := command == "get" || command == "multi_get" || command == "scan"
	switch {
	case target == "snapshot":
		return read(ctx, a.snapshot.In(keyspace), r)
	case target == "transaction" && isRead:
		return read(ctx, a.tx.In(keyspace), r)
	case isRead:
		return read(ctx, keyspace, r)
	case target == "transaction":
		collect(a.tx.In(keyspace), r)
	case target == "batch":
		collect(a.batch.In(keyspace), r)
	default:
		err = write(ctx, keyspace, r)
	}
	return nil, err
}

func read(ctx context.Context, source reader, r request) (results []any, err error) {
	switch r.text(0) {
	case "get":
		value, err := source.Get(ctx, r.text(3))
		if errors.Is(err, firn.ErrNotFound) {
			return []any{nil}, nil
		}
		return []any{string(value)}, err
	case "multi_get":
		var keys []string
		for _, key := range r[3:] {
			keys = append(keys, string(key))
		}
		values, err := source.MultiGet(ctx, keys...)
		for _, value := range values {
			results = append(results, value)
		}
		return results, err
	}
	var options []firn.ScanOption
	if r.text(5) == "reverse" {
		options = append(options, firn.Reverse())
	}
	for entry, err := range source.Scan(ctx, rangeOf(r), options...) {
		if err != nil {
			return nil, err
		}
		results = append(results, entry.Key, entry.Value, milliseconds(entry.Expires))
	}
	return results, nil
}

func collect(writes collector, r request) {
	switch key := r.text(3); r.text(0) {
	case "put":
		writes.Put(key, r[4], expiryOf(r)...)
	case "delete":
		writes.Delete(key)
	case "delete_range":
		writes.DeleteRange(rangeOf(r))
	case "add":
		writes.Add(key, r.number(4), expiryOf(r)...)
	case "append":
		writes.Append(key, r[4], expiryOf(r)...)
	default:
		panic("unknown command " + r.text(0))
	}
}

func write(ctx context.Context, keyspace *firn.Keyspace, r request) error {
	switch key := r.text(3); r.text(0) {
	case "put":
		return keyspace.Put(ctx, key, r[4], expiryOf(r)...)
	case "delete":
		return keyspace.Delete(ctx, key)
	case "delete_range":
		return keyspace.DeleteRange(ctx, rangeOf(r))
	case "add":
		return keyspace.Add(ctx, key, r.number(4), expiryOf(r)...)
	case "append":
		return keyspace.Append(ctx, key, r[4], expiryOf(r)...)
	default:
		panic("unknown command " + r.text(0))
	}
}

func rangeOf(r request) firn.Range {
	if r[4] == nil {
		return firn.All().From(r.text(3))
	}
	return firn.Between(r.text(3), r.text(4))
}

func expiryOf(r request) []firn.Expiry {
	if r[5] == nil {
		return nil
	}
	return []firn.Expiry{firn.ExpireAfter(r.duration(5))}
}
