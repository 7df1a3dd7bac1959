// SPDX-License-Identifier: Apache-2.0

package firntest_test

import (
	"testing"

	"firn.example/firn/firntest"
)

func checkVisitsAreCounted(t *testing.T) {
	db := firntest.Open(t)
	if err := db.Add(t.Context(), "visits", 1); err != nil {
		t.Fatal(err)
	}
	if visits, err := db.Get(t.Context(), "visits"); string(visits) != "1" {
		t.Fatalf("got %q and %v, want 1", visits, err)
	}
}

func Example() {
	// In your program, checkVisitsAreCounted is a test of its own: TestVisitsAreCounted.
	_ = checkVisitsAreCounted
}
