// SPDX-License-Identifier: Apache-2.0

// One attempt: a gRPC call on one route, and the watch that abandons it if its member is gone.

package firn

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	pb "firn.example/firn/firnv1"
)

// After this time without a response, the client starts to look for a new leader. It is half the
// default election timeout.
const suspicionTime = 250 * time.Millisecond

// patienceFor returns how long an attempt may go unanswered. The least exceeds the time in which a
// leader reports that a request waits for a hold. The link may be slower than the assumed 8 Mbit/s,
// so the time doubles after each attempt that has timed out.
func patienceFor(requestBytes, timeouts int) time.Duration {
	return (2*time.Second + time.Duration(requestBytes)*time.Microsecond) << min(timeouts, 10)
}

// An attempt describes a call before it is sent.
type attempt struct {
	route    route
	token    string
	method   string
	request  proto.Message
	patience time.Duration
	isStream bool // The method returns several responses.
	isFeed   bool // Its responses are rare, so a wait within the patience is no sign of a failure.
}

type call struct {
	attempt
	client *client
	ctx    context.Context
	cancel context.CancelCauseFunc

	mu           sync.Mutex
	stream       grpc.ClientStream
	watch        *time.Timer
	waitingSince time.Time // Zero while nothing waits for the member.
	asksHeaders  bool
	isArriving   bool // The first response has begun to arrive.
	hasResponse  bool
}

// invoke makes a call that has one response.
func (c *client) invoke(ctx context.Context, a attempt, response proto.Message) error {
	k, err := c.start(ctx, a)
	if err != nil {
		return err
	}
	defer k.end()
	return k.receive(response)
}

// start sends the request. Unless it fails, the caller must end the call.
func (c *client) start(ctx context.Context, a attempt) (*call, error) {
	headers := metadata.MD{"firn-cluster": {fmt.Sprintf("%016x", a.route.cluster)}}
	if a.token != "" {
		headers["token"] = []string{a.token}
	}
	if a.route.expectsLeader {
		headers["firn-forward"] = []string{"no"}
	}
	k := &call{attempt: a, client: c}
	k.ctx, k.cancel = context.WithCancelCause(metadata.NewOutgoingContext(ctx, headers))
	k.beginWait()
	stream, err := a.route.link.conn.NewStream(k.ctx, &grpc.StreamDesc{ServerStreams: a.isStream}, a.method)
	if err != nil {
		defer k.end()
		return nil, asNotApplied(k.explain(err, nil))
	}
	k.mu.Lock()
	k.stream = stream
	k.mu.Unlock()
	_ = stream.SendMsg(a.request) // If it fails, so does receive, which also has the trailers.
	return k, nil
}

// receive returns io.EOF after the last response.
func (k *call) receive(response proto.Message) error {
	k.beginWait()
	err := k.stream.RecvMsg(response)
	if err != nil && err != io.EOF {
		return k.explain(err, k.stream.Trailer())
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.waitingSince, k.hasResponse = time.Time{}, true
	return err
}

func (k *call) end() {
	k.mu.Lock()
	k.waitingSince = time.Time{}
	k.watch.Stop()
	k.mu.Unlock()
	k.cancel(nil)
}

func (k *call) beginWait() {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.waitingSince.IsZero() {
		return
	}
	k.waitingSince = time.Now()
	if k.watch == nil {
		k.watch = time.AfterFunc(k.nextCheck(0), k.check)
	} else {
		k.watch.Reset(k.nextCheck(0))
	}
}

// A long wait needs no quick news, so the checks become rarer.
func (k *call) nextCheck(waited time.Duration) time.Duration {
	if k.isFeed {
		return k.patience / 2
	}
	return max(suspicionTime, waited/4)
}

// check abandons the attempt if another address has a newer leader, or if the patience is used up.
// A response that keeps arriving is never abandoned, because a second one would be just as slow.
func (k *call) check() {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.waitingSince.IsZero() {
		return
	}
	now := time.Now()
	waited := now.Sub(k.waitingSince)
	if stream := k.stream; stream != nil && !k.asksHeaders {
		k.asksHeaders = true
		go func() {
			headers, _ := stream.Header()
			k.mu.Lock()
			defer k.mu.Unlock()
			k.isArriving = headers != nil
		}()
	}
	isArriving := k.isArriving && !k.hasResponse && !k.route.link.isSilentSince(now.Add(-k.patience/2))
	f := &failure{address: k.route.endpoint.host.name, code: codes.DeadlineExceeded}
	switch {
	case isArriving:
	case waited >= k.patience:
		f.message, f.isTimeout = fmt.Sprintf("no answer for %v", waited.Round(time.Millisecond)), true
	case !k.isFeed && k.client.router.noteDelay(k.route):
		f.message = "no answer, and another member has been elected"
	}
	if f.message != "" {
		k.cancel(f)
	} else {
		k.watch.Reset(k.nextCheck(waited))
	}
}

// explain returns a failure, unless the caller's context or the client has ended.
func (k *call) explain(err error, trailers metadata.MD) error {
	k.mu.Lock()
	since := k.waitingSince
	k.mu.Unlock()
	c := k.client
	f := asFailure(context.Cause(k.ctx))
	switch {
	case c.ctx.Err() != nil:
		return closedError()
	case f == nil && hasEnded(k.ctx):
		// Callers with short deadlines leave before any check, and must still get away from a dead member.
		if !k.isFeed && k.route.link.isSilentSince(since) {
			c.router.noteDelay(k.route)
		}
		<-k.ctx.Done()
		return k.ctx.Err()
	case f == nil:
		f = failureOfStatus(k.route.endpoint.host.name, err, trailers)
	}
	c.noteFailure(k.attempt, f, since)
	return f
}

// hasEnded also counts a deadline that gRPC or the member has noticed before the context's timer.
func hasEnded(ctx context.Context) bool {
	deadline, hasDeadline := ctx.Deadline()
	return ctx.Err() != nil || (hasDeadline && !time.Now().Before(deadline))
}

// noteFailure prepares the client for the next attempt of any call.
func (c *client) noteFailure(a attempt, f *failure, sentAt time.Time) {
	switch remedy, _ := f.diagnose(); remedy {
	case tryNextNode:
		c.router.noteFailure(a.route, f, sentAt)
	case renewToken:
		c.login.discard(a.token)
	}
}

// asNotApplied is for the error of a step before the request was sent.
func asNotApplied(err error) error {
	if f := asFailure(err); f != nil {
		return f.withEffect(pb.Effect_EFFECT_NOT_APPLIED)
	}
	return err
}
