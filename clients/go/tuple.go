// SPDX-License-Identifier: Apache-2.0

package firn

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/bits"
	"reflect"
	"strings"
)

// The type codes of FoundationDB's tuple encoding. An integer's code is that of zero, plus its
// length in bytes if it is positive, and minus that length if it is negative.
const (
	nilCode, bytesCode, textCode = 0x00, 0x01, 0x02
	zeroCode, floatCode          = 0x14, 0x21
	falseCode, trueCode          = 0x26, 0x27
)

// TupleKey returns a key that sorts by its parts, as in TupleKey("order", customer, -3.5). It has
// the same bytes in all of Firn's languages, and in FoundationDB's tuple layer.
//
// A part is nil, a string, a []byte, an integer, a float or a bool, or has one of them as its
// underlying type. Any other part is a mistake in the program, and panics. Numbers of one kind sort by
// their value, and all integers sort before all floats.
func TupleKey(parts ...any) string {
	var key []byte
	for _, part := range parts {
		switch v := reflect.ValueOf(part); {
		case part == nil:
			key = append(key, nilCode)
		case v.Kind() == reflect.String:
			key = appendText(key, textCode, v.String())
		case isBytes(v):
			key = appendText(key, bytesCode, string(v.Bytes()))
		case v.CanInt() && v.Int() < 0:
			key = appendInteger(key, -uint64(v.Int()), true)
		case v.CanInt():
			key = appendInteger(key, uint64(v.Int()), false)
		case v.CanUint():
			key = appendInteger(key, v.Uint(), false)
		case v.CanFloat(): // Flips all bits of a negative number, and only the sign bit otherwise.
			raw := math.Float64bits(v.Float())
			key = binary.BigEndian.AppendUint64(append(key, floatCode), raw^(uint64(int64(raw)>>63)|1<<63))
		case v.Kind() == reflect.Bool && v.Bool():
			key = append(key, trueCode)
		case v.Kind() == reflect.Bool:
			key = append(key, falseCode)
		default:
			panic(fmt.Sprintf("firn: a tuple key cannot have a part of type %T", part))
		}
	}
	return string(key)
}

// TupleRange returns the tuple keys that begin with these parts, including TupleKey(parts...) itself.
func TupleRange(parts ...any) Range {
	start := TupleKey(parts...)
	return Between(start, start+"\xff") // No part starts with that byte, but it can continue a string.
}

// ParseTupleKey stores the parts of a key through the pointers, of which there must be one for each:
//
//	err := firn.ParseTupleKey(entry.Key, nil, &customer, &price)
//
// A nil pointer skips its part. A pointer to any gets nil, a string, a []byte, an int64, a float64 or
// a bool, or a uint64 for a larger integer. The error matches [ErrInvalid] if a part does not fit.
func ParseTupleKey(key string, pointers ...any) error {
	for i, pointer := range pointers {
		part, rest, isValid := cutPart(key)
		if !isValid {
			return errorf(ErrInvalid, "part %d of the tuple key is missing or malformed", i+1)
		}
		if pointer != nil && !store(part, reflect.ValueOf(pointer)) {
			return errorf(ErrInvalid, "part %d of the tuple key is a %T that does not fit into %T", i+1, part, pointer)
		}
		key = rest
	}
	if key != "" {
		return errorf(ErrInvalid, "the tuple key has more than %d parts", len(pointers))
	}
	return nil
}

func isBytes(v reflect.Value) bool {
	return v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8
}

func appendText(key []byte, code byte, text string) []byte {
	return append(append(append(key, code), strings.ReplaceAll(text, "\x00", "\x00\xff")...), 0)
}

func appendInteger(key []byte, magnitude uint64, isNegative bool) []byte {
	length := (bits.Len64(magnitude) + 7) / 8
	code := zeroCode + length
	if isNegative {
		code, magnitude = zeroCode-length, ^magnitude
	}
	return append(append(key, byte(code)), binary.BigEndian.AppendUint64(nil, magnitude)[8-length:]...)
}

func cutPart(key string) (part any, rest string, isValid bool) {
	if key == "" {
		return nil, "", false
	}
	switch code, rest := int(key[0]), key[1:]; {
	case code == nilCode:
		return nil, rest, true
	case code == falseCode || code == trueCode:
		return code == trueCode, rest, true
	case code == floatCode && len(rest) >= 8:
		stored := binary.BigEndian.Uint64([]byte(rest[:8]))
		return math.Float64frombits(stored ^ (uint64(int64(^stored)>>63) | 1<<63)), rest[8:], true
	case code >= zeroCode-8 && code <= zeroCode+8:
		return cutInteger(rest, code-zeroCode)
	case code == bytesCode || code == textCode:
		for end := range len(rest) {
			if rest[end] == 0 && !strings.HasPrefix(rest[end+1:], "\xff") {
				text := strings.ReplaceAll(rest[:end], "\x00\xff", "\x00")
				if code == bytesCode {
					return []byte(text), rest[end+1:], true
				}
				return text, rest[end+1:], true
			}
		}
	}
	return nil, "", false
}

func cutInteger(key string, signedLength int) (part any, rest string, isValid bool) {
	length := max(signedLength, -signedLength)
	if len(key) < length {
		return nil, "", false
	}
	var magnitude uint64
	for _, digit := range []byte(key[:length]) {
		if signedLength < 0 {
			digit = ^digit
		}
		magnitude = magnitude<<8 | uint64(digit)
	}
	switch {
	case signedLength < 0:
		return int64(-magnitude), key[length:], magnitude <= 1<<63
	case magnitude > math.MaxInt64:
		return magnitude, key[length:], true
	}
	return int64(magnitude), key[length:], true
}

func store(part any, pointer reflect.Value) bool {
	if pointer.Kind() != reflect.Pointer || pointer.IsNil() {
		return false
	}
	to, from := pointer.Elem(), reflect.ValueOf(part)
	isText := func(v reflect.Value) bool { return v.Kind() == reflect.String || isBytes(v) }
	fits := false
	switch {
	case to.Kind() == reflect.Interface && part == nil:
		to.SetZero()
		return true
	case to.Kind() == reflect.Interface:
		fits = part != nil
	case from.CanInt():
		fits = (to.CanInt() && !to.OverflowInt(from.Int())) ||
			(to.CanUint() && from.Int() >= 0 && !to.OverflowUint(uint64(from.Int())))
	case from.CanUint():
		fits = to.CanUint() && !to.OverflowUint(from.Uint())
	case from.CanFloat():
		fits = to.CanFloat() && !to.OverflowFloat(from.Float())
	default:
		fits = (isText(from) && isText(to)) || (from.Kind() == reflect.Bool && to.Kind() == reflect.Bool)
	}
	if fits = fits && from.CanConvert(to.Type()); fits {
		to.Set(from.Convert(to.Type()))
	}
	return fits
}
