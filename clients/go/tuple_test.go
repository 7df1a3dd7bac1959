// SPDX-License-Identifier: Apache-2.0

package firn

import (
	"encoding/hex"
	"errors"
	"math"
	"reflect"
	"testing"
)

// These tuples are in order. The bytes are those of tuple_key in clients/python/firn/tuple_key.py.
var sortedTuples = []struct {
	parts []any
	bytes string
}{
	{[]any{}, ""},
	{[]any{nil}, "00"},
	{[]any{[]byte{}}, "0100"},
	{[]any{[]byte("a\x00\xff")}, "016100ffff00"},
	{[]any{""}, "0200"},
	{[]any{"a"}, "026100"},
	{[]any{"a", nil}, "02610000"},
	{[]any{"a", int64(1)}, "0261001501"},
	{[]any{"a\x00"}, "026100ff00"},
	{[]any{"ü"}, "02c3bc00"},
	{[]any{int64(math.MinInt64)}, "0c7fffffffffffffff"},
	{[]any{int64(-256)}, "12feff"},
	{[]any{int64(-255)}, "1300"},
	{[]any{int64(-1)}, "13fe"},
	{[]any{int64(0)}, "14"},
	{[]any{int64(1)}, "1501"},
	{[]any{int64(255)}, "15ff"},
	{[]any{int64(256)}, "160100"},
	{[]any{int64(math.MaxInt64)}, "1c7fffffffffffffff"},
	{[]any{uint64(math.MaxUint64)}, "1cffffffffffffffff"},
	{[]any{math.Inf(-1)}, "21000fffffffffffff"},
	{[]any{-3.5}, "213ff3ffffffffffff"},
	{[]any{math.Copysign(0, -1)}, "217fffffffffffffff"},
	{[]any{0.0}, "218000000000000000"},
	{[]any{3.5}, "21c00c000000000000"},
	{[]any{math.Inf(1)}, "21fff0000000000000"},
	{[]any{false}, "26"},
	{[]any{true}, "27"},
}

func parseParts(key string, count int) ([]any, error) {
	parts, pointers := make([]any, count), make([]any, count)
	for i := range parts {
		pointers[i] = &parts[i]
	}
	return parts, ParseTupleKey(key, pointers...)
}

func TestTupleKeysHaveTheBytesAndOrderOfTheOtherLanguages(t *testing.T) {
	for i, c := range sortedTuples {
		key := TupleKey(c.parts...)
		if hex.EncodeToString([]byte(key)) != c.bytes || (i > 0 && key <= TupleKey(sortedTuples[i-1].parts...)) {
			t.Errorf("%v is %x, want %s", c.parts, key, c.bytes)
		}
		if parts, err := parseParts(key, len(c.parts)); err != nil || !reflect.DeepEqual(parts, c.parts) {
			t.Errorf("%v is read back as %v and %v", c.parts, parts, err)
		}
		if want := len(c.parts) > 0 && reflect.DeepEqual(c.parts[0], "a"); TupleRange("a").Contains(key) != want {
			t.Errorf("TupleRange(\"a\") is wrong for %v", c.parts)
		}
	}
}

func TestTuplePartsTakeAnyTypeThatFits(t *testing.T) {
	type name string
	type record struct {
		name  name
		small int8
		count uint16
		ratio float32
		raw   []byte
		is    bool
	}
	want, got := record{"ann", -128, 300, 0.5, []byte{0}, true}, record{}
	key := TupleKey(want.name, want.small, "skipped", want.count, want.ratio, want.raw, want.is)
	err := ParseTupleKey(key, &got.name, &got.small, nil, &got.count, &got.ratio, &got.raw, &got.is)
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v and %v", got, err)
	}
	for key, pointer := range map[string]any{
		TupleKey(128): new(int8), TupleKey(-1): new(uint), TupleKey(uint64(1) << 63): new(int64), TupleKey(65): new(string),
		TupleKey(1): new(float64), TupleKey(1.0): new(int), TupleKey(1e300): new(float32), TupleKey(nil): new(string),
		TupleKey(2): 2, TupleKey(3): (*int)(nil), TupleKey(4): new(error), TupleKey(1, 2): nil, "": nil,
		"\x02a": nil, "\x02a\x00\xff": nil, "\x16\x01": nil, "\x21\x00": nil, "\x30": nil, "\x0c\x00\x00\x00\x00\x00\x00\x00\x00": nil,
	} {
		if err := ParseTupleKey(key, pointer); !errors.Is(err, ErrInvalid) {
			t.Errorf("%x into %T: %v", key, pointer, err)
		}
	}
}

func FuzzParseTupleKey(f *testing.F) {
	for _, c := range sortedTuples {
		f.Add(TupleKey(c.parts...), uint8(len(c.parts)))
	}
	f.Fuzz(func(t *testing.T, key string, count uint8) {
		parts, err := parseParts(key, int(count))
		if err != nil {
			return
		}
		// Only the leading zeros of an integer may be lost.
		shortest := TupleKey(parts...)
		again, err := parseParts(shortest, int(count))
		if err != nil || TupleKey(again...) != shortest || (len(shortest) >= len(key) && shortest != key) {
			t.Errorf("%x has the parts %v, whose key %x has %v and %v", key, parts, shortest, again, err)
		}
	})
}
