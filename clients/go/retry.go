// SPDX-License-Identifier: Apache-2.0

// The one loop in which every call is retried.

package firn

import (
	"cmp"
	"context"
	"math/rand/v2"
	"time"

	"google.golang.org/grpc/codes"

	pb "firn.example/firn/firnv1"
)

// A history is what one call has met so far.
type history struct {
	beganAt   time.Time
	last      *failure
	waits     int
	timeouts  int
	renewals  int  // Of its token or session.
	damages   int  // Members that have found their own files corrupt.
	goesAlone bool // It must not share an Exchange.
	// Unless this is nil, the call needs a place here once it goes alone.
	places *places
}

// next notes the failure of an attempt that has taken so long, and returns the wait before the
// next one. The jitter is between 0 and 1.
func (h *history) next(f *failure, took, age time.Duration, jitter float64) (wait time.Duration, retries bool) {
	const (
		firstWait, lastWait = 20 * time.Millisecond, 500 * time.Millisecond
		// For about the length of an election the waits stay short, to find the new leader quickly.
		electionTime, electionWait = 1500 * time.Millisecond, 100 * time.Millisecond
		// A leader without room for a held request answers at once.
		heldInterval = 50 * time.Millisecond
		damagesMax   = 3
	)
	limit := min(firstWait<<min(h.waits, 8), lastWait)
	remedy, kind := f.diagnose()
	if remedy != sendAlone || h.goesAlone { // Otherwise it would only confuse a user.
		h.last = f
	}
	switch remedy {
	case giveUp:
		return 0, false
	case sendAlone:
		if !h.goesAlone {
			h.goesAlone = true
			return 0, true
		}
	case keepPlace:
		h.goesAlone = true
		return max(heldInterval-took, 0), true
	case renewToken, renewSession: // Both expire in normal operation. If the new one fails too, wait.
		if h.renewals++; h.renewals == 1 {
			return 0, true
		}
	case tryNextNode:
		if kind == ErrServer {
			h.damages++
		}
		if f.isTimeout {
			h.timeouts++
		}
		if age < electionTime {
			limit = min(limit, electionWait)
		}
	}
	h.waits++
	return f.retryAfter + time.Duration(jitter*float64(limit)), h.damages < damagesMax
}

// A step makes one attempt. It returns nil, a failure, the error of its context, or a final error.
type step func(ctx context.Context, h *history) error

// retry repeats the step until ctx ends or the timeout passes. A timeout of 0 is none. The result
// is never a failure.
func (c *client) retry(ctx context.Context, timeout time.Duration, try step) error {
	return c.retryFrom(ctx, timeout, history{}, try)
}

func (c *client) retryFrom(ctx context.Context, timeout time.Duration, h history, try step) error {
	h.beganAt = time.Now()
	deadline, hasPlace := h.beganAt.Add(timeout), false
	for sentAt := h.beganAt; ctx.Err() == nil; sentAt = time.Now() {
		if h.goesAlone && h.places != nil && !hasPlace {
			if err := h.places.take(ctx, c, timeout); err != nil {
				return err
			}
			defer h.places.release()
			hasPlace, deadline = true, deadline.Add(time.Since(sentAt))
		}
		attemptCtx, cancel := ctx, func() {}
		if timeout > 0 {
			attemptCtx, cancel = context.WithDeadline(ctx, deadline)
		}
		err := try(attemptCtx, &h)
		cancel()
		f := asFailure(err)
		if hasPlace && (err == nil || (f != nil && (f.cause == pb.Cause_CAUSE_KEYS_HELD || f.isFinal()))) {
			h.places.progress.Add(1)
		}
		if f == nil {
			if unknown, isUnknown := err.(leftWrite); isUnknown {
				unknown.last = cmp.Or(unknown.last, h.last)
				return c.explainUnknown(ctx, unknown, timeout)
			}
			if err != context.Canceled && err != context.DeadlineExceeded {
				return err
			}
			break
		}
		now := time.Now()
		wait, retries := h.next(f, now.Sub(sentAt), now.Sub(h.beganAt), rand.Float64())
		if !retries || (f.code == codes.Unauthenticated && c.login.user == "") {
			return f.toError()
		}
		if remedy, _ := f.diagnose(); remedy == keepPlace { // The cluster is making progress.
			deadline = now.Add(timeout + wait)
		}
		if timeout > 0 && now.Add(wait).After(deadline) {
			break
		}
		if err := c.sleep(ctx, wait); err != nil {
			return err
		}
	}
	return c.explainEnd(ctx, h.last, timeout)
}

// sleep fails only if the client is closed.
func (c *client) sleep(ctx context.Context, wait time.Duration) error {
	select {
	case <-time.After(wait):
	case <-ctx.Done():
	case <-c.ctx.Done():
		return closedError()
	}
	return nil
}

// explainEnd is for a call that has run out of time. The last failure may be nil.
func (c *client) explainEnd(ctx context.Context, last *failure, timeout time.Duration) *Error {
	if outage := asFailure(c.router.outage()); outage != nil {
		last = outage
	}
	err := errorf(ErrUnavailable, "no member has answered")
	if last != nil {
		err = last.toError()
	}
	switch {
	case hasEnded(ctx):
		<-ctx.Done()
		if err.kind = contextError(ctx); last == nil {
			err.message = "the call was still waiting"
		}
	case timeout > 0:
		err.message += " (timeout " + timeout.Round(time.Millisecond).String() + ")"
	}
	return err
}

func (c *client) explainUnknown(ctx context.Context, write leftWrite, timeout time.Duration) error {
	end := c.explainEnd(ctx, write.last, timeout)
	err := unknownOutcomeError(write.id, end.message)
	if err.also = contextError(ctx); err.also != nil {
		err.message = err.also.Error() + ": " + err.message
	}
	return err
}
