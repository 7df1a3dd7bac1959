// SPDX-License-Identifier: Apache-2.0

// Chooses spans and writes on the keys of ../transaction_history.py, and turns them into calls.

package main

import (
	"context"
	"errors"
	"iter"
	"math/rand/v2"
	"strconv"
	"sync/atomic"

	"firn.example/firn"
)

const keys = "abcdefgh"

var keyspaceNames = []string{"", "left", "right"}

// Each write has its own number, which is above those of the other workload.
const numberMin = 1_000_000_000

var writesPicked atomic.Int64

// A span has a key, or else a start and an end.
type span struct {
	Keyspace string `json:"keyspace"`
	Key      string `json:"key,omitempty"`
	Start    string `json:"start,omitempty"`
	End      string `json:"end,omitempty"`
}

func (s span) keys() firn.Range { return firn.Between(s.Start, s.End) }

type read struct {
	span
	Rows  map[string]string `json:"rows"`
	Count *int              `json:"count"`
}

type write struct {
	span
	Op    string `json:"op"`
	Value string `json:"value"`
	Sum   string `json:"sum,omitempty"`

	number int64
}

// A reader is a keyspace, a snapshot or a transaction.
type reader interface {
	Get(context.Context, string) ([]byte, error)
	MultiGet(context.Context, ...string) ([][]byte, error)
	Count(context.Context, firn.Range) (int, error)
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

type picker struct{ *rand.Rand }

func (p picker) oneIn(count int) bool { return p.IntN(count) == 0 }

func (p picker) pickKeyspace() string { return keyspaceNames[p.IntN(len(keyspaceNames))] }

func (p picker) pickKey(keyspace string) span {
	return span{Keyspace: keyspace, Key: string(keys[p.IntN(len(keys))])}
}

func (p picker) pickRange(keyspace string) span {
	const bounds = keys + "z"
	order := p.Perm(len(bounds))
	first, second := bounds[order[0]], bounds[order[1]]
	return span{Keyspace: keyspace, Start: string(min(first, second)), End: string(max(first, second))}
}

func (p picker) pickWrite() write {
	w := write{span: p.pickKey(p.pickKeyspace()), Op: []string{"put", "add", "append", "delete"}[p.IntN(4)],
		number: numberMin + writesPicked.Add(1)}
	w.Value = strconv.FormatInt(w.number, 10)
	if w.Op == "append" {
		w.Value = "," + w.Value
	} else if w.Op == "delete" && p.oneIn(2) {
		w.span = p.pickRange(w.Keyspace)
	}
	return w
}

func (w write) addTo(writes collector) {
	switch {
	case w.Op == "put":
		writes.Put(w.Key, []byte(w.Value))
	case w.Op == "add":
		writes.Add(w.Key, w.number)
	case w.Op == "append":
		writes.Append(w.Key, []byte(w.Value))
	case w.Key != "":
		writes.Delete(w.Key)
	default:
		writes.DeleteRange(w.keys())
	}
}

func (w *write) sendTo(ctx context.Context, keyspace *firn.Keyspace) error {
	switch {
	case w.Op == "put":
		return keyspace.Put(ctx, w.Key, []byte(w.Value))
	case w.Op == "add":
		sum, err := keyspace.Increment(ctx, w.Key, w.number)
		if err == nil {
			w.Sum = strconv.FormatInt(sum, 10)
		}
		return err
	case w.Op == "append":
		return keyspace.Append(ctx, w.Key, []byte(w.Value))
	case w.Key != "":
		return keyspace.Delete(ctx, w.Key)
	default:
		return keyspace.DeleteRange(ctx, w.keys())
	}
}

// readOnce makes one random call, which must see one state.
func (p picker) readOnce(ctx context.Context, source reader, keyspace string) ([]read, error) {
	switch p.IntN(6) {
	case 0, 1:
		s := p.pickKey(keyspace)
		value, err := source.Get(ctx, s.Key)
		if errors.Is(err, firn.ErrNotFound) {
			err = nil
		}
		return []read{readOfKey(s, value)}, err
	case 2:
		first, second := p.pickKey(keyspace), p.pickKey(keyspace)
		values, err := source.MultiGet(ctx, first.Key, second.Key)
		if err != nil {
			return nil, err
		}
		return []read{readOfKey(first, values[0]), readOfKey(second, values[1])}, nil
	case 3:
		s := p.pickRange(keyspace)
		count, err := source.Count(ctx, s.keys())
		return []read{{span: s, Count: &count}}, err
	default:
		return p.scan(ctx, source, p.pickRange(keyspace))
	}
}

func readOfKey(s span, value []byte) read {
	r := read{span: s, Rows: map[string]string{}}
	if value != nil {
		r.Rows[s.Key] = string(value)
	}
	return r
}

// scan may end early, by a limit or a break. Its read then has only the part that it has visited.
func (p picker) scan(ctx context.Context, source reader, s span) ([]read, error) {
	var options []firn.ScanOption
	isReverse, limit, breaks := p.oneIn(2), 1+p.IntN(len(keys)/2), p.oneIn(2)
	if isReverse {
		options = append(options, firn.Reverse())
	}
	if !breaks {
		options = append(options, firn.Limit(limit))
	}
	r := read{span: s, Rows: map[string]string{}}
	for row, err := range source.Scan(ctx, s.keys(), options...) {
		if err != nil {
			return nil, err
		}
		if r.Rows[row.Key] = string(row.Value); len(r.Rows) < limit {
			continue
		}
		if isReverse {
			r.Start = row.Key
		} else {
			r.End = row.Key + "\x00"
		}
		if breaks {
			break
		}
	}
	return []read{r}, nil
}
