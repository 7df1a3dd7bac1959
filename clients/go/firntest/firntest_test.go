// SPDX-License-Identifier: Apache-2.0

package firntest_test

import (
	"errors"
	"testing"

	"firn.example/firn"
	"firn.example/firn/firntest"
)

func TestEachServerIsEmptyWhateverTheEnvironmentSays(t *testing.T) {
	t.Setenv("FIRN_DATA", t.TempDir())
	first, second := firntest.Open(t), firntest.Open(t)
	if err := first.Put(t.Context(), "key", nil); err != nil {
		t.Fatal(err)
	}
	if _, err := second.Get(t.Context(), "key"); !errors.Is(err, firn.ErrNotFound) {
		t.Fatalf("the second server has the first one's key: %v", err)
	}
}

func TestExamplePasses(t *testing.T) { checkVisitsAreCounted(t) }
