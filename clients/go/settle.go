// SPDX-License-Identifier: Apache-2.0

// Writes whose outcome is unknown, and the fences that decide them (docs/reference/protocol.md,
// "Fences").

package firn

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"

	pb "firn.example/firn/firnv1"
)

// An Outcome is what became of a write whose error matched [ErrUnknownOutcome].
type Outcome int

const (
	// Forgotten says that the cluster no longer remembers the write, and cannot apply it now. Read
	// its keys to see whether it was applied.
	Forgotten Outcome = iota
	// Applied says that you must not repeat the write.
	Applied
	// NeverApplied says that you may repeat the write.
	NeverApplied
)

func (o Outcome) String() string {
	switch o {
	case Applied:
		return "applied"
	case NeverApplied:
		return "never applied"
	}
	return "forgotten"
}

// Settle stops the write with this [Error.WriteID] if it is still in flight, and reports whether it
// was applied. If the cluster does not answer, the error matches [ErrUnknownOutcome] again.
//
// The DB that sent the write remembers its last 4,096 unknown outcomes. Any other can ask the cluster,
// as the same user. That forgets the write after an hour, or after 1,024 more requests of its DB.
func (db *DB) Settle(ctx context.Context, writeID string) (Outcome, error) {
	c := db.client
	id, err := parseWriteID(writeID)
	if err != nil {
		return Forgotten, err
	}
	if outcome, isKnown := c.unsettled.outcome(id); isKnown && c.ctx.Err() == nil {
		return outcome, nil
	}
	if err := c.checkWritable(); err != nil {
		return Forgotten, err
	}
	if cluster := c.router.clusterID(); id.cluster != 0 && id.cluster != cluster {
		return Forgotten, errorf(ErrInvalid, "the write went to cluster %016x, but this is cluster %016x: "+
			"check the address; after a restore, read to find out whether it is here", id.cluster, cluster)
	}
	results, err := c.fence(ctx, c.url.timeout, id)
	// The write's own fence may have seen a result that the session has forgotten since.
	if outcome, isKnown := c.unsettled.outcome(id); isKnown && c.ctx.Err() == nil {
		return outcome, nil
	}
	if err == nil {
		_, err = results.at(max(id.index, 0))
	} else if asFailure(err) == nil && err != errForgotten {
		unknown := errorf(ErrUnknownOutcome, "cannot settle write %v yet: %s", id, reasonOf(err))
		unknown.WriteID, unknown.also = writeID, contextError(ctx)
		return Forgotten, unknown
	}
	return outcomeOf(err), nil
}

var errForgotten = errors.New("the cluster no longer remembers the write")

// fence returns the results of the request with that ID, a failure if that was never applied,
// errForgotten, or why it has no answer. It tries each means if the cluster lacks the one before.
func (c *client) fence(ctx context.Context, timeout time.Duration, id writeID) (results verdict, decision error) {
	means := []attempt{
		{method: pb.DatabaseService_Exchange_FullMethodName, isStream: true,
			request: &pb.ExchangeRequest{Retries: &pb.ExchangeRequest_Fence{Fence: id.request()}}},
		// No cluster has the ID 0, and a read point of another cluster is a conflict.
		{method: pb.DatabaseService_Commit_FullMethodName, request: &pb.CommitRequest{
			ReadSets: []*pb.ReadSet{{Point: &pb.ReadPoint{}}},
			Retries:  &pb.CommitRequest_RequestId{RequestId: id.request()}}},
		// This stops the write as surely, but discards its result.
		{method: pb.KVService_CloseSession_FullMethodName, request: &pb.CloseSessionRequest{Session: id.session}},
	}
	if id.index < 0 {
		means = means[1:]
	}
	if id.cluster == 0 {
		id.cluster = c.router.clusterID()
	}
	err := c.retry(ctx, timeout, func(ctx context.Context, h *history) error {
		for {
			results, decision = c.resend(ctx, means[0], id, patienceFor(0, min(h.timeouts, 2)))
			f := asFailure(decision)
			switch {
			case decision == nil && len(means) == 1:
				c.sessions.discard(id)
				decision = errForgotten
			case f == nil:
				return decision
			case f.isFinal():
			case f.reason == pb.ErrorDetail_SESSION_EXPIRED || f.reason == pb.ErrorDetail_RESULT_FORGOTTEN ||
				f.cause == pb.Cause_CAUSE_ID_OF_OTHER_COMMITS:
				decision = errForgotten
			case f.lacksMethod() && len(means) > 1:
				means = means[1:]
				continue
			default:
				c.unsettled.noteProblem(f)
				return f
			}
			return nil
		}
	})
	if err != nil {
		return nil, err
	}
	return results, decision
}

// The client's later writes make the cluster forget an outcome, so the client keeps the newest.
const outcomesMax = 4096

// unsettledWrites are those whose callers have left after they were sent. A socket, a proxy or a
// paused member may still deliver one. A later read could then miss it, and a later write be
// overwritten by it, so those calls wait until each such write is decided.
type unsettledWrites struct {
	count atomic.Int64 // Of pending. It spares most calls the mutex.

	mu       sync.Mutex
	pending  map[writeID]chan struct{}
	problem  error // The last reason why a fence has failed.
	outcomes map[writeID]Outcome
	order    []writeID // The keys of outcomes, oldest first.
}

func (u *unsettledWrites) add(id writeID) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.pending == nil {
		u.pending, u.outcomes = map[writeID]chan struct{}{}, map[writeID]Outcome{}
	}
	if u.pending[id] == nil {
		u.pending[id] = make(chan struct{})
		u.count.Add(1)
	}
}

// resolve does nothing unless the write was added.
func (u *unsettledWrites) resolve(id writeID, outcome Outcome) {
	if u.count.Load() == 0 {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.pending[id] == nil {
		return
	}
	close(u.pending[id])
	delete(u.pending, id)
	u.count.Add(-1)
	u.outcomes[id], u.order, u.problem = outcome, append(u.order, id), nil
	if len(u.order) > outcomesMax {
		delete(u.outcomes, u.order[0])
		u.order = u.order[1:]
	}
}

func (u *unsettledWrites) noteProblem(err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.problem = err
}

func (u *unsettledWrites) outcome(id writeID) (outcome Outcome, isKnown bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	outcome, isKnown = u.outcomes[id]
	return outcome, isKnown
}

// wait returns once the writes that are unsettled now are decided, so later ones cannot starve it.
func (u *unsettledWrites) wait(ctx context.Context, h *history) error {
	if u.count.Load() == 0 {
		return nil
	}
	u.mu.Lock()
	pending := maps.Clone(u.pending)
	u.mu.Unlock()
	for id, decided := range pending {
		select {
		case <-decided:
		case <-ctx.Done():
			u.mu.Lock()
			defer u.mu.Unlock()
			h.last = &failure{code: codes.Unavailable,
				message: fmt.Sprintf("the call waits for the outcome of write %v", id)}
			if u.problem != nil {
				h.last.message += ": " + reasonOf(u.problem)
			}
			return ctx.Err()
		}
	}
	return nil
}
