// SPDX-License-Identifier: Apache-2.0

package firn

import (
	"fmt"

	pb "firn.example/firn/firnv1"
)

// A Range is a set of consecutive keys. The zero Range is empty, so that a forgotten one deletes
// nothing. Its methods narrow it, as in firn.Prefix("eu/").After(lastKey).
type Range struct {
	start, end string
	isOpen     bool // It reaches through the last key, and has no end.
}

// All returns the range of all keys.
func All() Range { return Range{isOpen: true} }

// Between returns the keys from start up to, but without, end.
func Between(start, end string) Range { return All().From(start).Before(end) }

// Only returns the range with just this key.
func Only(key string) Range { return Range{start: key, end: key + "\x00"} }

// Prefix returns the keys that start with the prefix.
func Prefix(prefix string) Range {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] != 0xff {
			return Range{start: prefix, end: prefix[:i] + string([]byte{prefix[i] + 1})}
		}
	}
	return Range{start: prefix, isOpen: true}
}

// From returns the part of the range at or after the key.
func (r Range) From(key string) Range {
	r.start = max(r.start, key)
	if !r.isOpen {
		r.end = max(r.end, r.start)
	}
	return r
}

// After returns the part of the range after the key.
func (r Range) After(key string) Range { return r.From(key + "\x00") }

// Before returns the part of the range before the key.
func (r Range) Before(key string) Range {
	if r.isOpen || key < r.end {
		r.end, r.isOpen = max(key, r.start), false
	}
	return r
}

// Contains reports whether the key is in the range.
func (r Range) Contains(key string) bool { return key >= r.start && (r.isOpen || key < r.end) }

// Bounds returns the range's first key, and the first key beyond it if it has an end.
func (r Range) Bounds() (start, end string, hasEnd bool) { return r.start, r.end, !r.isOpen }

func (r Range) String() string {
	if r.isOpen {
		return fmt.Sprintf("[%q, ...)", r.start)
	}
	return fmt.Sprintf("[%q, %q)", r.start, r.end)
}

func (r Range) isEmpty() bool { return !r.isOpen && r.start == r.end }

// join returns the smallest range that has both.
func (r Range) join(other Range) Range {
	if r.isOpen || other.isOpen {
		return All().From(min(r.start, other.start))
	}
	return Range{start: min(r.start, other.start), end: max(r.end, other.end)}
}

func (r Range) message() *pb.KeyRange {
	if r.isOpen {
		return &pb.KeyRange{Start: []byte(r.start), UpperBound: &pb.KeyRange_ToLastKey{ToLastKey: true}}
	}
	return &pb.KeyRange{Start: []byte(r.start), UpperBound: &pb.KeyRange_End{End: []byte(r.end)}}
}

func rangeOf(keys *pb.KeyRange) Range {
	return Range{string(keys.GetStart()), string(keys.GetEnd()), keys.GetToLastKey()}
}

func (r Range) span(keyspace *pb.KeyspaceId) *pb.Span {
	return &pb.Span{Keyspace: keyspace, Keys: &pb.Span_Range{Range: r.message()}}
}

func keySpan(keyspace *pb.KeyspaceId, key string) *pb.Span {
	return &pb.Span{Keyspace: keyspace, Keys: &pb.Span_Key{Key: []byte(key)}}
}
