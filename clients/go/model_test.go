// SPDX-License-Identifier: Apache-2.0

// Runs random operations on a real server and on maps, and compares every result.

package firn_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"math/big"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"firn.example/firn"
	"firn.example/firn/firntest"
)

// The keys are few and adjacent, so that operations meet each other and the bounds of ranges.
var modelKeys = []string{"\x00", "a", "a\x00", "a\x00\x00", "aa", "ab", "a\xff", "b", "ba", "c", "d", "\xff"}

// A place is a key in one of the test's keyspaces.
type place struct {
	space int
	key   string
}

type model map[place][]byte

type reader interface {
	Get(context.Context, string) ([]byte, error)
	MultiGet(context.Context, ...string) ([][]byte, error)
	Count(context.Context, firn.Range) (int, error)
	Scan(context.Context, firn.Range, ...firn.ScanOption) iter.Seq2[firn.Entry, error]
}

type writer interface {
	Put(string, []byte, ...firn.Expiry)
	Delete(string)
	DeleteRange(firn.Range)
	Add(string, int64, ...firn.Expiry)
	Append(string, []byte, ...firn.Expiry)
}

// A modelWriter writes to one keyspace of a model.
type modelWriter struct {
	model model
	space int
}

func (w modelWriter) Put(key string, value []byte, _ ...firn.Expiry) {
	w.model[place{w.space, key}] = append([]byte{}, value...)
}

func (w modelWriter) Delete(key string) { delete(w.model, place{w.space, key}) }

func (w modelWriter) DeleteRange(keys firn.Range) {
	maps.DeleteFunc(w.model, func(p place, _ []byte) bool { return p.space == w.space && keys.Contains(p.key) })
}

var numberPattern = regexp.MustCompile(`^-?\d+$`)

// A model has a value here once an add has failed.
var refusal = place{space: -1}

func (w modelWriter) Add(key string, delta int64, _ ...firn.Expiry) {
	number, isValid := new(big.Int), true
	if value := w.model[place{w.space, key}]; value != nil {
		_, isValid = number.SetString(string(bytes.TrimSpace(value)), 10)
	}
	if isValid && number.IsInt64() && number.Add(number, big.NewInt(delta)).IsInt64() {
		w.Put(key, []byte(number.String()))
	} else {
		w.model[refusal] = []byte(key)
	}
}

// after returns the model after a commit of the writes, and the error that the commit must have.
func (m model) after(writes ...modelWrite) (model, error) {
	changed := maps.Clone(m)
	for _, write := range writes {
		write.apply(modelWriter{changed, write.space})
	}
	if changed[refusal] != nil {
		return m, firn.ErrInvalid
	}
	return changed, nil
}

func (w modelWriter) Append(key string, suffix []byte, _ ...firn.Expiry) {
	w.Put(key, slices.Concat(w.model[place{w.space, key}], suffix))
}

// A directWriter commits each write by itself.
type directWriter struct {
	t *testing.T
	k *firn.Keyspace
	// An add must leave this model, or else fail with err.
	after model
	space int
	err   error
}

func (w directWriter) Put(key string, value []byte, _ ...firn.Expiry) {
	must(w.t, w.k.Put(w.t.Context(), key, value))
}
func (w directWriter) Delete(key string)           { must(w.t, w.k.Delete(w.t.Context(), key)) }
func (w directWriter) DeleteRange(keys firn.Range) { must(w.t, w.k.DeleteRange(w.t.Context(), keys)) }
func (w directWriter) Add(key string, delta int64, _ ...firn.Expiry) {
	sum, err := w.k.Increment(w.t.Context(), key, delta)
	want := string(w.after[place{w.space, key}])
	if !errors.Is(err, w.err) || (err == nil && strconv.FormatInt(sum, 10) != want) {
		w.t.Fatalf("Increment(%q, %d) is %d and %v, want %.20q and %v", key, delta, sum, err, want, w.err)
	}
}
func (w directWriter) Append(key string, suffix []byte, _ ...firn.Expiry) {
	must(w.t, w.k.Append(w.t.Context(), key, suffix))
}

type modelTest struct {
	*testing.T
	random    *rand.Rand
	spaces    []*firn.Keyspace
	stored    model
	conflicts int
	refusals  int
}

func oneOf[T any](m *modelTest, choices ...T) T { return choices[m.random.IntN(len(choices))] }

func (m *modelTest) anySpace() int { return oneOf(m, 0, 1, 1, 1, 1, 2) }

func (m *modelTest) anyRange() firn.Range {
	a, b := oneOf(m, modelKeys...), oneOf(m, modelKeys...)
	return oneOf(m, firn.All(), firn.Prefix(a), firn.Only(a), firn.Between(a, b), firn.Between(min(a, b), max(a, b)),
		firn.All().After(a), firn.All().Before(a))
}

// A modelWrite can be applied several times.
type modelWrite struct {
	space   int
	apply   func(writer)
	sets    firn.Range // The keys whose new values do not depend on their old ones.
	isRange bool
}

func (m *modelTest) anyWrite() modelWrite {
	key, keys := oneOf(m, modelKeys...), m.anyRange()
	large := bytes.Repeat([]byte{byte('a' + m.random.IntN(26))}, 3000) // A page has only one.
	value := oneOf(m, nil, []byte("7"), []byte("-07"), []byte("+7"), []byte(" 7"), []byte("9223372036854775807"), large, large, large)
	delta := oneOf[int64](m, 1, -8, 0, math.MinInt64)
	put := modelWrite{apply: func(w writer) { w.Put(key, value) }, sets: firn.Only(key)}
	write := oneOf(m, put, put, put, put,
		modelWrite{apply: func(w writer) { w.Delete(key) }, sets: firn.Only(key)},
		modelWrite{apply: func(w writer) { w.DeleteRange(keys) }, sets: keys, isRange: true},
		modelWrite{apply: func(w writer) { w.Add(key, delta) }},
		modelWrite{apply: func(w writer) { w.Append(key, value) }})
	write.space = m.anySpace()
	return write
}

// checkRead makes a random read, and returns the keys on which its result depends.
func (m *modelTest) checkRead(r reader, state model, space int) (used []string, isRange bool) {
	isSame := func(a, b []byte) bool { return bytes.Equal(a, b) && (a == nil) == (b == nil) }
	switch m.random.IntN(5) {
	case 0:
		key := oneOf(m, modelKeys...)
		got, err := r.Get(m.Context(), key)
		if want := state[place{space, key}]; !isSame(got, want) || err != map[bool]error{true: firn.ErrNotFound}[want == nil] {
			m.Fatalf("Get(%q) is %.20q and %v, want %.20q", key, got, err, want)
		}
		return []string{key}, false
	case 1:
		var want [][]byte
		for range m.random.IntN(6) {
			key := oneOf(m, modelKeys...)
			used, want = append(used, key), append(want, state[place{space, key}])
		}
		if got, err := r.MultiGet(m.Context(), used...); !slices.EqualFunc(got, want, isSame) || err != nil {
			m.Fatalf("MultiGet(%q) is %.20q and %v, want %.20q", used, got, err, want)
		}
		return used, false
	}

	keys, isCount := m.anyRange(), m.random.IntN(5) == 0
	isReverse, isKeysOnly, breaks := oneOf(m, false, true), oneOf(m, false, false, true), oneOf(m, false, true)
	limit, order, options := oneOf(m, 1, 1, 2, 3, 99, 99), slices.Clone(modelKeys), []firn.ScanOption{}
	if isCount {
		limit = 99
	}
	if isReverse {
		slices.Reverse(order)
		options = append(options, firn.Reverse())
	}
	if isKeysOnly {
		options = append(options, firn.KeysOnly())
	}
	if !breaks {
		options = append(options, firn.Limit(limit))
	}
	var got, want []firn.Entry
	for _, key := range order {
		if !keys.Contains(key) || len(want) == limit {
			continue
		}
		used = append(used, key)
		if value := state[place{space, key}]; value != nil && isKeysOnly {
			want = append(want, firn.Entry{Key: key})
		} else if value != nil {
			want = append(want, firn.Entry{Key: key, Value: value})
		}
	}
	if isCount {
		if count, err := r.Count(m.Context(), keys); count != len(want) || err != nil {
			m.Fatalf("Count(%v) is %d and %v, want %d", keys, count, err, len(want))
		}
		return used, true
	}
	for entry, err := range r.Scan(m.Context(), keys, options...) {
		must(m.T, err)
		if got = append(got, entry); breaks && len(got) == limit {
			break
		}
	}
	if !slices.EqualFunc(got, want, func(a, b firn.Entry) bool { return a.Key == b.Key && isSame(a.Value, b.Value) }) {
		m.Fatalf("Scan(%v), with reverse %v and limit %d, has\n%.20q, want\n%.20q", keys, isReverse, limit,
			keysAndValues(got), keysAndValues(want))
	}
	return used, true
}

func keysAndValues(entries []firn.Entry) (pairs [][2]string) {
	for _, entry := range entries {
		pairs = append(pairs, [2]string{entry.Key, string(entry.Value)})
	}
	return pairs
}

func (m *modelTest) runBatch() {
	batch := m.spaces[0].NewBatch()
	writes := make([]modelWrite, m.random.IntN(12))
	for i := range writes {
		writes[i] = m.anyWrite()
		writes[i].apply(batch.In(m.spaces[writes[i].space]))
	}
	m.checkCommit(batch.Commit(m.Context()), writes)
}

func (m *modelTest) checkCommit(err error, writes []modelWrite) {
	var want error
	if m.stored, want = m.stored.after(writes...); !errors.Is(err, want) {
		m.Fatalf("the commit has returned %v, want %v", err, want)
	} else if err != nil {
		m.refusals++
	}
}

// runTransaction lets another writer change one key after the transaction has begun.
func (m *modelTest) runTransaction() {
	tx, err := m.spaces[0].Begin(m.Context())
	must(m.T, err)
	defer tx.Rollback()
	seen, changed := maps.Clone(m.stored), place{m.anySpace(), oneOf(m, modelKeys...)}
	for _, w := range []writer{directWriter{t: m.T, k: m.spaces[changed.space]}, modelWriter{m.stored, changed.space}} {
		if value := seen[changed]; len(value) > 1 {
			w.Delete(changed.key)
		} else {
			w.Put(changed.key, value)
		}
	}

	var writes []modelWrite
	dependsOnChange := false
	for range m.random.IntN(12) {
		if oneOf(m, false, true) {
			write := m.anyWrite()
			write.apply(tx.In(m.spaces[write.space]))
			write.apply(modelWriter{seen, write.space})
			writes = append(writes, write)
			if key := seen[refusal]; key != nil {
				wantError(m.T, errorOf(tx.In(m.spaces[write.space]).Get(m.Context(), string(key))), firn.ErrInvalid)
				return
			}
			continue
		}
		space := m.anySpace()
		used, isRange := m.checkRead(tx.In(m.spaces[space]), seen, space)
		isHidden := slices.ContainsFunc(writes, func(w modelWrite) bool { // A scan skips only deleted ranges.
			return w.space == space && w.sets.Contains(changed.key) && (w.isRange || !isRange)
		})
		dependsOnChange = dependsOnChange || (space == changed.space && slices.Contains(used, changed.key) && !isHidden)
	}
	if m.random.IntN(10) == 0 {
		return
	}
	if err := tx.Commit(m.Context()); dependsOnChange && len(writes) > 0 {
		wantError(m.T, err, firn.ErrConflict)
		m.conflicts++
	} else {
		m.checkCommit(err, writes)
	}
}

// checkChanges requires that the changes rebuild the stored state.
func (m *modelTest) checkChanges(db *firn.DB) {
	copied := model{}
	for change, err := range db.AllChanges(m.Context(), 0, firn.Progress()) {
		must(m.T, err)
		w := modelWriter{copied, slices.IndexFunc(m.spaces, func(k *firn.Keyspace) bool { return k.Name() == change.Keyspace })}
		switch change.Kind {
		case firn.ChangePut:
			w.Put(change.Key, change.Value)
		case firn.ChangeDelete:
			w.Delete(change.Key)
		case firn.ChangeDeleteRange:
			w.DeleteRange(change.Range)
		case firn.ChangeAdd:
			if value := copied[place{w.space, change.Key}]; value != nil && !numberPattern.Match(value) {
				m.Fatalf("a follower has to add to %.20q", value)
			}
			w.Add(change.Key, change.Delta)
		case firn.ChangeAppend:
			w.Append(change.Key, change.Value)
		case firn.ChangeProgress:
			if !maps.EqualFunc(copied, m.stored, bytes.Equal) {
				m.Fatalf("the changes give\n%.20v, want\n%.20v", copied, m.stored)
			}
			return
		}
	}
}

func TestDatabaseBehavesLikeSortedMaps(t *testing.T) {
	for seed := range uint64(3) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			db := open(t, firntest.Start(t, "--page-max", "4KiB"), firn.KeepChanges(time.Hour))
			m := &modelTest{T: t, random: rand.New(rand.NewPCG(seed, 0)), stored: model{},
				spaces: []*firn.Keyspace{db.Keyspace, openKeyspace(t, db, "one"), openKeyspace(t, db, "two")}}
			for range 20 {
				snapshot, err := db.Snapshot(t.Context())
				must(t, err)
				if revision, err := db.Revision(t.Context()); revision != snapshot.Revision() {
					t.Fatalf("the revision is %d and %v, but %d in the snapshot", revision, err, snapshot.Revision())
				}
				earlier := maps.Clone(m.stored)
				for range 10 {
					write, space := m.anyWrite(), m.anySpace()
					m.stored, err = m.stored.after(write)
					write.apply(directWriter{t, m.spaces[write.space], m.stored, write.space, err})
					m.runBatch()
					m.runTransaction()
					m.checkRead(m.spaces[space], m.stored, space)
					m.checkRead(snapshot.In(m.spaces[space]), earlier, space)
				}
				must(t, snapshot.Close())
			}
			m.checkChanges(db)
			if m.conflicts < 10 || m.refusals < 10 {
				t.Errorf("only %d commits have conflicted, and %d were refused", m.conflicts, m.refusals)
			}
		})
	}
}
