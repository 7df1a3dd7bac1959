// SPDX-License-Identifier: Apache-2.0

// What the client does about mistakes that compile.

package firn_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"firn.example/firn"
	"firn.example/firn/firntest"
)

func TestUnsetLifetimeDeletesNothing(t *testing.T) {
	t.Parallel()
	db := firntest.Open(t)
	must(t, db.Put(t.Context(), "key", []byte("old")))
	wantError(t, db.Put(t.Context(), "key", []byte("new"), firn.ExpireAfter(0)), firn.ErrInvalid, "NeverExpire")
	wantError(t, db.Add(t.Context(), "key", 1, firn.ExpireAt(time.Now())), firn.ErrInvalid, "use ExpireAfter")
	wantValue(t, db, "key", "old")
}

func TestIgnoredErrorOfAScanFailsTheCommit(t *testing.T) {
	t.Parallel()
	db := firntest.Open(t)
	ended, cancel := context.WithCancelCause(t.Context())
	cause := errors.New("the user has left")
	cancel(cause)
	err := db.Transact(t.Context(), func(tx *firn.Tx) error {
		for range tx.Scan(ended, firn.All()) {
			tx.Add("count", 1)
		}
		return nil
	})
	wantError(t, err, context.Canceled)
	wantError(t, err, cause)
	wantError(t, errorOf(db.Get(t.Context(), "count")), firn.ErrNotFound)
}

func TestErrorsNameTheMissingSchemeAndOption(t *testing.T) {
	t.Parallel()
	for _, addresses := range []string{"127.0.0.1:7101", "db1,db2"} {
		wantError(t, errorOf(firn.Open(t.Context(), addresses)), firn.ErrInvalid, "write firn://")
	}
	for _, err := range open(t, firntest.Start(t)).Changes(t.Context(), 0, firn.All()) {
		wantError(t, err, firn.ErrChangesLost, "firn.KeepChanges")
	}
}
