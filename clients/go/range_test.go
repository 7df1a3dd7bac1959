// SPDX-License-Identifier: Apache-2.0

package firn

import (
	"strings"
	"testing"
)

func TestRangeHasExactlyTheKeysThatItsNameSays(t *testing.T) {
	keys := []string{"", "\x00", "a", "a\x00", "a\xff", "a\xff\xff", "b", "\x7f", "\x80", "\xff", "\xff\x00", "\xff\xff"}
	for _, a := range keys {
		for _, b := range keys {
			for _, key := range keys {
				hasPrefix := strings.HasPrefix(key, a)
				for i, c := range []struct {
					keys Range
					want bool
				}{
					{Range{}, false}, {Range{}.From(a), false}, {Range{}.Before(a), false}, {All(), true},
					{Only(a), key == a}, {Between(a, b), a <= key && key < b}, {Prefix(a), hasPrefix},
					{Prefix(a).From(b), hasPrefix && key >= b}, {Prefix(a).After(b), hasPrefix && key > b},
					{Prefix(a).Before(b), hasPrefix && key < b},
				} {
					start, end, hasEnd := c.keys.Bounds()
					if c.keys.Contains(key) != c.want || (hasEnd && end < start) || rangeOf(c.keys.message()) != c.keys {
						t.Fatalf("case %d with %q and %q is %v, which is wrong for %q", i, a, b, c.keys, key)
					}
				}
			}
		}
	}
}
