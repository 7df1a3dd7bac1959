// SPDX-License-Identifier: Apache-2.0

// A rate limiter that any number of processes share. It is a recipe to copy; see docs/data/recipes.md.
//
// The first request creates a counter, which expires when its window ends: later increments keep the
// expiry. So only the cluster's clock counts, and an idle name takes no space.
// examples/python/rate_limiter.py uses the same counters.

package main

import (
	"context"
	"errors"
	"time"

	"firn.example/firn"
)

// Allow admits the first limit requests in each window.
//
// After an error, it refuses the request. That may have been counted, which is the safe side.
func Allow(ctx context.Context, db *firn.Keyspace, name string, limit int, window time.Duration) (bool, error) {
	if window < time.Millisecond {
		return false, errors.New("the window of a rate limit must be at least a millisecond")
	}
	count, err := db.Increment(ctx, firn.TupleKey("rate", name), 1, firn.ExpireAfter(window))
	return err == nil && count <= int64(limit), err
}
