// SPDX-License-Identifier: Apache-2.0

// A rate limiter that any number of processes share. It is a recipe to copy; see docs/data/recipes.md.
//
// The first request creates a counter, which expires when its window ends. So only the cluster's
// clock counts, and an idle name takes no space. examples/python/rate_limiter.py uses the same counters.

package main

import (
	"context"
	"errors"
	"strconv"
	"time"

	"firn.example/firn"
)

// Allow admits limit requests in each window. A refusal writes nothing.
//
// After an error, it refuses the request. That may have been counted, which is the safe side.
func Allow(ctx context.Context, db *firn.Keyspace, name string, limit int, window time.Duration) (bool, error) {
	if window < time.Millisecond {
		return false, errors.New("the window of a rate limit must be at least a millisecond")
	}
	key, isAllowed := firn.TupleKey("rate", name), false
	err := db.Transact(ctx, func(tx *firn.Tx) error {
		count := 0
		value, err := tx.Get(ctx, key)
		if err == nil {
			count, err = strconv.Atoi(string(value))
		}
		if err != nil && !errors.Is(err, firn.ErrNotFound) {
			return err
		}
		if isAllowed = count < limit; isAllowed {
			tx.Add(key, 1, firn.ExpireAfter(window)) // Unlike a put, this keeps the expiry.
		}
		return nil
	})
	return isAllowed && err == nil, err
}
