// SPDX-License-Identifier: Apache-2.0

package main

import (
	"hash/maphash"
	"maps"
	"slices"
	"strconv"
	"strings"
)

type key struct{ keyspace, name string }

type row struct {
	value   string
	expires window
}

// A database is an immutable state of the model, which runs one transaction at a time. It knows
// nothing of revisions, snapshots or conflicts.
type database struct {
	rows    map[key]row
	dropped []string // Sorted.
}

var hashSeed = maphash.MakeSeed()

func (d database) equal(other database) bool {
	return maps.Equal(d.rows, other.rows) && slices.Equal(d.dropped, other.dropped)
}

func (d database) hash() (sum uint64) {
	for k, r := range d.rows {
		sum += maphash.Comparable(hashSeed, [2]string{k.name, r.value})
	}
	return sum
}

func (d database) isDropped(keyspace string) bool { return slices.Contains(d.dropped, keyspace) }

// run returns every state that the transaction can lead to, and none if it cannot run here.
func (d database) run(t *transaction) (next []database) {
	if len(t.Dropped) > 0 && !slices.ContainsFunc(t.Dropped, d.isDropped) {
		return nil
	}
	next = slices.DeleteFunc(d.expire(t, t.choicesFor), func(d database) bool { return !d.allows(t) })
	for _, w := range t.Writes {
		var written []database
		for _, before := range next {
			for _, state := range before.expire(t, w.choicesFor) {
				if after, isPossible := state.apply(w); isPossible {
					written = append(written, after)
				}
			}
		}
		next = written
	}
	return next
}

// expire returns a state for each choice of the rows that have expired for the transaction, even if
// it wrote them. It postpones the choice for a row on which the next step does not depend.
func (d database) expire(t *transaction, choicesFor func(key) (mayStay, mayGo bool)) []database {
	states := []database{d}
	for k, r := range d.rows {
		if r.expires == never || t.Return < r.expires[0] {
			continue
		}
		mayStay, mayGo := choicesFor(k)
		isOverdue := t.Call > r.expires[1]
		if !mayGo && !isOverdue {
			continue
		}
		for i, state := range states {
			states[i].rows = maps.Clone(state.rows)
			delete(states[i].rows, k)
			if mayStay && !isOverdue {
				states = append(states, state)
			}
		}
	}
	return states
}

func (t *transaction) choicesFor(k key) (mayStay, mayGo bool) {
	for _, r := range t.Reads {
		if r.contains(k) && r.Rows != nil {
			_, isSeen := r.Rows[k.name]
			return isSeen, !isSeen
		}
		mayGo = mayGo || r.contains(k)
	}
	return true, mayGo
}

func (w write) choicesFor(k key) (mayStay, mayGo bool) {
	return true, (strings.HasSuffix(w.Op, "add") || w.Op == "append") && w.contains(k)
}

func (d database) allows(t *transaction) bool {
	for _, r := range t.Reads {
		found := map[string]string{}
		for k, stored := range d.rows {
			if r.contains(k) {
				found[k.name] = stored.value
			}
		}
		if d.isDropped(r.Keyspace) || (r.Count != nil && *r.Count != len(found)) ||
			(r.Rows != nil && !maps.Equal(r.Rows, found)) {
			return false
		}
	}
	return !slices.ContainsFunc(t.Writes, func(w write) bool { return d.isDropped(w.Keyspace) })
}

// apply fails if an add has met a value that is no integer, or has returned another sum.
func (d database) apply(w write) (after database, isPossible bool) {
	d.rows = maps.Clone(d.rows)
	switch w.Op {
	case "drop":
		d.dropped = append(slices.Clone(d.dropped), w.Keyspace)
		slices.Sort(d.dropped)
		fallthrough
	case "delete":
		maps.DeleteFunc(d.rows, func(k key, _ row) bool { return w.contains(k) })
	default:
		k := key{w.Keyspace, *w.Key}
		if r, exists := d.rows[k]; exists && w.Op == "add" {
			if _, err := strconv.ParseInt(strings.TrimSpace(r.value), 10, 64); err != nil {
				return d, false
			}
		}
		d.rows[k] = d.rowAfter(k, w)
		return d, w.Sum == "" || w.Sum == d.rows[k].value
	}
	return d, true
}

func (d database) rowAfter(k key, w write) row {
	r, exists := d.rows[k]
	if !exists || w.Op == "put" {
		r = row{expires: never}
		if w.Expires != nil {
			r.expires = *w.Expires
		}
	}
	if w.Op == "add" {
		r.value = strings.TrimPrefix(strings.TrimSpace(r.value), "+")
	}
	if strings.HasSuffix(w.Op, "add") {
		r.value = strconv.FormatInt(numberIn(r.value)+numberIn(w.Value), 10)
	} else {
		r.value += w.Value
	}
	return r
}

func numberIn(text string) int64 {
	number, err := strconv.ParseInt(text, 10, 64)
	if err != nil || text[0] == '+' {
		return 0
	}
	return number
}
