// SPDX-License-Identifier: Apache-2.0

// Limits the calls of one client that cannot share a flight. One that waits for a hold takes a stream
// and some of the leader's memory, and a large one a buffer of at least 1 MiB in gRPC. The others wait
// here, in order, without using up their timeout.

package firn

import (
	"context"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
)

const heldWritesMax, holdRequestsMax, largeWritesMax = 256, 128, 64

type places struct {
	taken    chan struct{} // A semaphore.
	progress atomic.Uint64 // Grows whenever the cluster answers a call that has a place.
}

func newPlaces(count int) *places { return &places{taken: make(chan struct{}, count)} }

// take fails if the calls ahead make no progress for the timeout, as in an outage.
func (p *places) take(ctx context.Context, c *client, timeout time.Duration) error {
	waitCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	// A select that woke up to check would lose its place in the queue.
	go func() {
		defer cancel()
		for seen := p.progress.Load(); c.sleep(waitCtx, timeout) == nil && waitCtx.Err() == nil; {
			last := seen
			if seen = p.progress.Load(); seen == last {
				return
			}
		}
	}()
	select {
	case p.taken <- struct{}{}:
		return nil
	case <-waitCtx.Done():
		if c.ctx.Err() != nil {
			return closedError()
		}
		return c.explainEnd(ctx, &failure{code: codes.Unavailable,
			message: "the call waits behind others that get no answer"}, timeout)
	}
}

func (p *places) release() { <-p.taken }
