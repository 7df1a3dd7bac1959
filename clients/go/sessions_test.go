// SPDX-License-Identifier: Apache-2.0

package firn

import (
	"errors"
	"testing"
)

func TestWriteIDHasTheFormsOfTheProtocol(t *testing.T) {
	for text, want := range map[string]writeID{
		"7-9":                     {0, 7, 9, -1},
		"18446744073709551615-1":  {0, 1<<64 - 1, 1, -1},
		"00000000000000ab-7-9":    {0xab, 7, 9, -1},
		"00000000000000ab-7-9-0":  {0xab, 7, 9, 0},
		"0000000000000000-7-9-12": {0, 7, 9, 12},
	} {
		if got, err := parseWriteID(text); got != want || err != nil || want.String() != text {
			t.Errorf("%q is read as %#v and %v, and written as %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "7", "0-9", "7-0", "7-9-1", "7--9", "+7-9", "7-9 ", "ab-7-9", "18446744073709551616-1",
		"00000000000000ab-7-9--1", "00000000000000ab-7-9-x", "00000000000000ab-7-9-1-1"} {
		if _, err := parseWriteID(text); !errors.Is(err, ErrInvalid) {
			t.Errorf("%q: %v", text, err)
		}
	}
}
