// SPDX-License-Identifier: Apache-2.0

// Sends writes, and applies each at most once.
//
// If a flight's first attempt was certainly not applied, its callers get that failure, and retry
// with a new ID. Otherwise the flight keeps the request until the cluster has decided it. It sends
// the same request again while a caller waits and a retry can help, and after that a fence.

package firn

import (
	"context"
	"io"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	pb "firn.example/firn/firnv1"
)

// write sends a CommitRequest or a KeyspaceRequest without an ID, which the caller no longer changes.
func (c *client) write(ctx context.Context, request proto.Message, bytes int) error {
	_, err := c.writeForSums(ctx, request, bytes)
	return err
}

// writeForSums also returns the sums that a commit has asked for.
func (c *client) writeForSums(ctx context.Context, request proto.Message, bytes int) (sums []int64, err error) {
	if err := c.checkWritable(); err != nil {
		return nil, err
	}
	commit, isCommit := request.(*pb.CommitRequest)
	start := history{places: c.heldWrites}
	if bytes > shareableBytesMax {
		start = history{goesAlone: true, places: c.largeWrites}
	}
	if commit.GetHoldId() != 0 { // The others may be waiting for this commit.
		start.places = nil
	}
	err = c.retryFrom(ctx, c.url.timeout, start, func(ctx context.Context, h *history) error {
		if err := c.unsettled.wait(ctx, h); err != nil {
			return err
		}
		op := &operation{request: request, bytes: bytes, timeouts: h.timeouts}
		err := c.queue.run(ctx, op, h.goesAlone || !isCommit)
		if err == nil {
			sums = op.sums
		}
		return err
	})
	return sums, err
}

// A verdict has a result for each write of a request.
type verdict []writeResult

type writeResult struct {
	sums []int64
	err  error // Nil means applied.
}

func (c *client) sendWrites(f *flight) {
	a, err := c.prepare(f.ctx, false)
	if err != nil {
		c.queue.fail(f, err)
		return
	}
	id, err := c.takeID(f.ctx, a)
	if err != nil {
		c.router.release(a.route)
		c.queue.fail(f, err)
		return
	}
	patience, bytes := c.queue.depart(f, id)
	if len(f.operations) == 0 {
		c.router.release(a.route)
		c.sessions.release(id)
		return
	}
	id = f.operations[0].id
	a.patience = patience
	a.method, a.request, a.isStream = requestOf(f.operations, id)
	results, err := c.attemptWrites(f.ctx, a, id)
	c.router.release(a.route)
	if failed := asFailure(err); err != nil && (failed == nil || failed.mayBeApplied()) {
		results, err = c.resolveWrites(f, a, id, bytes, err)
	}
	if a.isStream {
		err = c.queue.forOperations(err)
	}

	c.queue.mu.Lock()
	defer c.queue.mu.Unlock()
	// The first caller to return may close the database, which closes only an unused session.
	if err != nil && asFailure(err) == nil {
		c.sessions.publish(id)
	}
	c.sessions.release(id)
	for i, op := range f.operations {
		result := err
		if err == nil {
			op.sums, result = results.at(i)
		}
		outcome := outcomeOf(result)
		if outcome == Forgotten {
			c.unsettled.add(op.id)
			result = unknownOutcomeError(op.id, reasonOf(c.orClosed(result)))
		}
		c.queue.finish(op, nil, result)
		c.unsettled.resolve(op.id, outcome)
	}
}

func (v verdict) at(index int) ([]int64, error) {
	if index >= len(v) {
		return nil, malformedError("a commit has no outcome")
	}
	return v[index].sums, v[index].err
}

// outcomeOf relies on this rule: a flight ends with a failure only if that has applied nothing.
func outcomeOf(result error) Outcome {
	switch {
	case result == nil:
		return Applied
	case asFailure(result) != nil:
		return NeverApplied
	}
	return Forgotten
}

// requestOf shares the operations' mutations, but leaves their messages unchanged.
func requestOf(operations []*operation, id writeID) (method string, request proto.Message, isStream bool) {
	if len(operations) > 1 {
		exchange := &pb.ExchangeRequest{Commits: make([]*pb.CommitRequest, len(operations)),
			Retries: &pb.ExchangeRequest_RequestId{RequestId: id.request()}}
		for i, op := range operations {
			exchange.Commits[i] = op.request.(*pb.CommitRequest)
		}
		return pb.DatabaseService_Exchange_FullMethodName, exchange, true
	}
	if commit, isCommit := operations[0].request.(*pb.CommitRequest); isCommit {
		return pb.DatabaseService_Commit_FullMethodName, &pb.CommitRequest{
			ReadSets: commit.ReadSets, Mutations: commit.Mutations, HoldId: commit.HoldId,
			ReleaseSnapshots: commit.ReleaseSnapshots, Retries: &pb.CommitRequest_RequestId{RequestId: id.request()},
		}, false
	}
	change := operations[0].request.(*pb.KeyspaceRequest)
	return pb.DatabaseService_Keyspace_FullMethodName,
		&pb.KeyspaceRequest{Action: change.Action, RequestId: id.request()}, false
}

// attemptWrites sends a request with that ID, or its fence.
func (c *client) attemptWrites(ctx context.Context, a attempt, id writeID) (verdict, error) {
	results, err := c.receiveVerdict(ctx, a)
	if f := asFailure(err); f != nil && f.reason == pb.ErrorDetail_SESSION_EXPIRED {
		c.sessions.discard(id)
	}
	return results, err
}

func (c *client) receiveVerdict(ctx context.Context, a attempt) (verdict, error) {
	if a.method == pb.DatabaseService_Commit_FullMethodName {
		var response pb.CommitResponse
		err := c.invoke(ctx, a, &response)
		return verdict{{sums: response.Sums}}, err
	}
	if !a.isStream {
		return verdict{{}}, c.invoke(ctx, a, &emptypb.Empty{})
	}
	k, err := c.start(ctx, a)
	if err != nil {
		return nil, err
	}
	defer k.end()
	var response pb.ExchangeResponse
	if err := k.receive(&response); err != nil && err != io.EOF {
		return nil, err
	}
	// The end of the call follows at once. To cancel it instead would cost a frame.
	_ = k.receive(&emptypb.Empty{})
	address := a.route.endpoint.host.name
	if len(response.Commits) == 0 {
		f := failureOfOutcome(address, response.CommitsFailure)
		c.noteFailure(a, f, time.Now())
		return nil, f
	}
	results := make(verdict, len(response.Commits))
	isSeen := make([]bool, len(results))
	for _, outcome := range response.Commits {
		i := int(outcome.Index)
		if i >= len(results) || isSeen[i] || outcome.Result == nil {
			return nil, failureOfOutcome(address, nil)
		}
		isSeen[i], results[i].sums = true, outcome.GetResponse().GetSums()
		if outcome.GetResponse() == nil {
			results[i].err = failureOfOutcome(address, outcome.GetFailure())
		}
	}
	return results, nil
}

// resolveWrites decides a request whose first attempt, which has failed with err, may have been
// applied. It returns a failure only if the request can never be applied.
func (c *client) resolveWrites(f *flight, first attempt, id writeID, bytes int, err error) (verdict, error) {
	var results verdict
	last := asFailure(err)
	isFirst, isDecided := true, false
	_ = c.retry(f.ctx, 0, func(ctx context.Context, h *history) error {
		if !isFirst {
			results, err = c.resend(ctx, first, id, patienceFor(bytes, h.timeouts))
		}
		isFirst = false
		failed := asFailure(err)
		if failed == nil {
			isDecided = err == nil
			return err
		}
		c.queue.mu.Lock()
		last, f.lastFailure = failed, failed
		c.queue.mu.Unlock()
		if remedy, _ := failed.diagnose(); failed.isFinal() || remedy == renewSession || remedy == sendAlone {
			isDecided = failed.isFinal()
			return nil
		}
		return err
	})
	if isDecided {
		return results, err
	}
	for {
		results, err = c.fence(c.ctx, 0, id)
		if failed := asFailure(err); failed != nil && last != nil {
			return nil, last // It says why the write has failed, whereas a fence always conflicts.
		} else if err == nil || failed != nil || err == errForgotten || c.ctx.Err() != nil {
			return results, err
		}
		// The user may get the access back, and until then the write may still be applied.
		c.unsettled.noteProblem(err)
		_ = c.sleep(c.ctx, time.Second)
	}
}

func (c *client) resend(ctx context.Context, first attempt, id writeID, patience time.Duration) (verdict, error) {
	a, err := c.prepare(ctx, false)
	if err != nil {
		return nil, err
	}
	defer c.router.release(a.route)
	if a.route.cluster != id.cluster {
		return nil, errForgotten
	}
	a.method, a.request, a.isStream, a.patience = first.method, first.request, first.isStream, patience
	return c.attemptWrites(ctx, a, id)
}
