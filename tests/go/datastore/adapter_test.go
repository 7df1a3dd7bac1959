// SPDX-License-Identifier: Apache-2.0

package datastore_test

import (
	"context"
	"errors"
	"iter"

	"firn.example/firn"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"
)

// A source is a database or a transaction.
type source interface {
	Get(context.Context, string) ([]byte, error)
	Count(context.Context, firn.Range) (int, error)
	Scan(context.Context, firn.Range, ...firn.ScanOption) iter.Seq2[firn.Entry, error]
}

type reader struct{ source source }

func (r reader) Get(ctx context.Context, key ds.Key) ([]byte, error) {
	value, err := r.source.Get(ctx, key.String())
	if errors.Is(err, firn.ErrNotFound) {
		return nil, ds.ErrNotFound
	}
	return value, err
}

func (r reader) Has(ctx context.Context, key ds.Key) (bool, error) {
	count, err := r.source.Count(ctx, firn.Only(key.String()))
	return count == 1, err
}

func (r reader) GetSize(ctx context.Context, key ds.Key) (int, error) {
	return ds.GetBackedSize(ctx, r, key)
}

// Query leaves to Firn all that a scan can do, because the suite compares with NaiveQueryApply.
func (r reader) Query(ctx context.Context, q query.Query) (query.Results, error) {
	keys, rest := firn.All(), q
	if prefix := ds.NewKey(q.Prefix).String(); prefix != "/" {
		keys = firn.Prefix(prefix + "/")
	}
	rest.Prefix = ""
	var options []firn.ScanOption
	if len(q.Orders) > 0 {
		switch q.Orders[0].(type) {
		case query.OrderByKey, *query.OrderByKey:
			rest.Orders = nil
		case query.OrderByKeyDescending, *query.OrderByKeyDescending:
			rest.Orders, options = nil, append(options, firn.Reverse())
		}
	}
	if len(rest.Orders) == 0 && len(q.Filters) == 0 {
		if q.Limit > 0 {
			rest.Limit, options = 0, append(options, firn.Limit(q.Offset+q.Limit))
		}
		if q.KeysOnly && !q.ReturnsSizes {
			options = append(options, firn.KeysOnly())
		}
	}
	next, stop := iter.Pull2(r.source.Scan(ctx, keys, options...))
	return query.NaiveQueryApply(rest, query.ResultsFromIterator(q, query.Iterator{
		Next: func() (query.Result, bool) {
			row, err, exists := next()
			entry := query.Entry{Key: row.Key, Value: row.Value, Size: len(row.Value)}
			return query.Result{Entry: entry, Error: err}, exists
		},
		Close: func() error { stop(); return nil },
	})), nil
}

// Sync has nothing to do, because a commit is durable when it returns.
func (reader) Sync(context.Context, ds.Key) error { return nil }

// Close leaves the database to firntest.
func (reader) Close() error { return nil }

type database struct {
	reader
	db *firn.DB
}

func (d database) Put(ctx context.Context, key ds.Key, value []byte) error {
	return d.db.Put(ctx, key.String(), value)
}

func (d database) Delete(ctx context.Context, key ds.Key) error {
	return d.db.Delete(ctx, key.String())
}

func (d database) Batch(context.Context) (ds.Batch, error) { return writer{d.db.NewBatch()}, nil }

// A collector is a batch or a transaction.
type collector interface {
	Put(string, []byte, ...firn.Expiry)
	Delete(string)
	Commit(context.Context) error
}

type writer struct{ collector }

func (w writer) Put(_ context.Context, key ds.Key, value []byte) error {
	w.collector.Put(key.String(), value)
	return nil
}

func (w writer) Delete(_ context.Context, key ds.Key) error {
	w.collector.Delete(key.String())
	return nil
}

type transaction struct {
	reader
	writer
}
