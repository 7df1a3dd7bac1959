// SPDX-License-Identifier: Apache-2.0

// Gathers the operations of concurrent goroutines into flights (docs/reference/protocol.md, "Send
// many operations in one call").
//
// No timer and no earlier flight delays an operation. It leaves once the goroutines that are ready
// to run have had their turn. A write also waits for the writers that are just waking up, because
// they often write again at once, and each flight costs the members a sync. Reads gain more from
// several flights, on which the client and the member work at the same time.
//
// A flight belongs to no caller: each may leave when its context ends, and the flight is cancelled
// when the last has left.

package firn

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	pb "firn.example/firn/firnv1"
)

const (
	// A larger operation gains little from sharing a call, and would delay the others.
	shareableBytesMax = 64 << 10
	// The limits of an Exchange. With its framing, it stays below nginx's default of 1 MiB.
	flightOperationsMax, flightBytesMax = 1024, 1_000_000
	// A cluster that lacks Exchange gets lone calls for this long, and may then have been upgraded.
	loneCallsTime = 10 * time.Second
)

// An operation is one attempt of a read, a commit or a change of keyspaces.
type operation struct {
	request  proto.Message
	bytes    int // Roughly.
	timeouts int // Of the caller's earlier attempts.
	done     chan struct{}

	// The queue's mutex guards these until done is closed.
	response *pb.ReadResponse
	sums     []int64 // Of a commit.
	err      error
	flight   *flight
	id       writeID // Its session is 0 until a write is sent.
	hasEnded bool
}

func (op *operation) isRead() bool {
	_, isRead := op.request.(*pb.ReadRequest)
	return isRead
}

// A flight has either reads or writes.
type flight struct {
	ctx        context.Context
	cancel     context.CancelFunc
	operations []*operation

	// The queue's mutex guards these.
	waiting     int
	lastFailure *failure
}

// A leftWrite is the error of a write whose caller has left after it was sent.
type leftWrite struct {
	id   writeID
	last *failure
}

func (w leftWrite) Error() string { return "the outcome of write " + w.id.String() + " is unknown" }

type queue struct {
	client *client

	mu             sync.Mutex
	queued         []*operation
	isGathering    bool
	wakingWriters  int // They have their result, and have not run since.
	loneCallsUntil time.Time
}

// run returns when the operation has its result, or ctx has ended.
func (q *queue) run(ctx context.Context, op *operation, goesAlone bool) error {
	op.done = make(chan struct{})
	q.mu.Lock()
	if goesAlone || op.bytes > shareableBytesMax {
		go q.fly(q.newFlight([]*operation{op}))
	} else if q.queued = append(q.queued, op); op.isRead() || q.wakingWriters == 0 {
		q.startGathering()
	}
	q.mu.Unlock()
	select {
	case <-op.done:
		if op.isRead() {
			return op.err
		}
	case <-ctx.Done():
	}
	return q.leave(op, ctx.Err())
}

func (q *queue) startGathering() {
	if !q.isGathering && len(q.queued) > 0 {
		q.isGathering = true
		go q.gather()
	}
}

// leave returns the operation's result if it has one.
func (q *queue) leave(op *operation, err error) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if op.hasEnded {
		if !op.isRead() {
			if q.wakingWriters--; q.wakingWriters == 0 {
				q.startGathering()
			}
		}
		return op.err
	}
	op.hasEnded = true
	f := op.flight
	if f == nil {
		return err
	}
	if op.id.session != 0 {
		q.client.unsettled.add(op.id)
		q.client.sessions.publish(op.id)
		err = leftWrite{op.id, f.lastFailure}
	}
	if f.waiting--; f.waiting == 0 {
		f.cancel()
	}
	return err
}

// finish reports whether the operation's caller was still waiting. It requires the mutex.
func (q *queue) finish(op *operation, response *pb.ReadResponse, err error) bool {
	if op.hasEnded {
		return false
	}
	op.response, op.err, op.hasEnded = response, err, true
	op.flight.waiting--
	if !op.isRead() {
		q.wakingWriters++
	}
	close(op.done)
	return true
}

// fail ends the operations of the flight that have no result yet.
func (q *queue) fail(f *flight, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, op := range f.operations {
		q.finish(op, nil, err)
	}
}

// gather yields for as long as that brings more operations.
func (q *queue) gather() {
	const yieldsMax = 8
	for seen, yields := 0, 0; ; yields++ {
		runtime.Gosched()
		q.mu.Lock()
		if len(q.queued) == seen || yields == yieldsMax {
			break
		}
		seen = len(q.queued)
		q.mu.Unlock()
	}
	flights := q.takeFlights()
	q.mu.Unlock()
	for i, f := range flights {
		if i == len(flights)-1 {
			q.fly(f)
		} else {
			go q.fly(f)
		}
	}
}

func (q *queue) takeFlights() (flights []*flight) {
	const framingBytes = 64
	operationsMax := flightOperationsMax
	if time.Now().Before(q.loneCallsUntil) {
		operationsMax = 1
	}
	for _, takesReads := range []bool{false, true} {
		var taken []*operation
		bytes := 0
		for i, op := range q.queued {
			if op.hasEnded || op.isRead() != takesReads {
				continue
			}
			if len(taken) == operationsMax || bytes+op.bytes+framingBytes > flightBytesMax {
				flights = append(flights, q.newFlight(taken))
				taken, bytes = nil, 0
			}
			if taken == nil {
				taken = make([]*operation, 0, min(len(q.queued)-i, operationsMax))
			}
			taken, bytes = append(taken, op), bytes+op.bytes+framingBytes
		}
		if taken != nil {
			flights = append(flights, q.newFlight(taken))
		}
	}
	clear(q.queued)
	q.queued, q.isGathering = q.queued[:0], false
	return flights
}

func (q *queue) newFlight(operations []*operation) *flight {
	f := &flight{operations: operations, waiting: len(operations)}
	f.ctx, f.cancel = context.WithCancel(q.client.ctx)
	for _, op := range operations {
		op.flight = f
	}
	return f
}

func (q *queue) fly(f *flight) {
	defer f.cancel()
	if f.operations[0].isRead() {
		q.client.sendReads(f)
	} else {
		q.client.sendWrites(f)
	}
}

// depart drops the operations whose callers have left, and gives the others the ID if they are
// writes. It returns the patience for the flight's first attempt, and the size of its request.
func (q *queue) depart(f *flight, id writeID) (patience time.Duration, bytes int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	f.operations = slices.DeleteFunc(f.operations, func(op *operation) bool { return op.hasEnded })
	timeouts := 0
	for i, op := range f.operations {
		if op.id = id; len(f.operations) > 1 {
			op.id.index = i
		}
		bytes, timeouts = bytes+op.bytes, max(timeouts, op.timeouts)
	}
	return patienceFor(bytes, timeouts), bytes
}

// forOperations turns the failure of an Exchange into that of its operations, which then go alone if
// the call as a whole was refused.
func (q *queue) forOperations(err error) error {
	f := asFailure(err)
	if f == nil {
		return err
	}
	if f.lacksMethod() {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.loneCallsUntil = time.Now().Add(loneCallsTime)
	} else if remedy, _ := f.diagnose(); remedy != giveUp {
		return err
	}
	alone := *f
	alone.cause = pb.Cause_CAUSE_NOT_RUN
	return &alone
}
