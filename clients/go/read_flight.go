// SPDX-License-Identifier: Apache-2.0

// Sends reads. A flight of reads makes one attempt, and each caller retries for itself.

package firn

import (
	"context"
	"io"
	"slices"
	"time"

	pb "firn.example/firn/firnv1"
)

// read sends a request that the caller no longer changes.
func (c *client) read(ctx context.Context, request *pb.ReadRequest) (*pb.ReadResponse, error) {
	if err := c.checkOpen(); err != nil {
		return nil, err
	}
	return c.readWithin(ctx, c.url.timeout, request)
}

func (c *client) readWithin(ctx context.Context, timeout time.Duration, request *pb.ReadRequest) (*pb.ReadResponse, error) {
	request.OmitReadSet = true // Transactions build their own checks.
	bytes := readBytes(request)
	seesCurrentState := request.GetSnapshot() == nil && request.Consistency == nil
	var response *pb.ReadResponse
	var start history
	if len(request.GetHold().GetSpans()) > 0 { // It may wait for seconds, and must keep its own place.
		start = history{goesAlone: true, places: c.holdRequests}
	}
	err := c.retryFrom(ctx, timeout, start, func(ctx context.Context, h *history) error {
		if seesCurrentState {
			if err := c.unsettled.wait(ctx, h); err != nil {
				return err
			}
		}
		op := &operation{request: request, bytes: bytes, timeouts: h.timeouts}
		err := c.queue.run(ctx, op, h.goesAlone)
		if err == nil {
			response = op.response
		}
		return err
	})
	if err == nil && (len(response.Results) != len(request.Queries) || response.Point == nil) {
		return nil, malformedError("a read lacks a result")
	}
	return response, err
}

func (c *client) sendReads(f *flight) {
	a, err := c.prepare(f.ctx, true)
	if err != nil {
		c.queue.fail(f, err)
		return
	}
	defer c.router.release(a.route)
	a.patience, _ = c.queue.depart(f, writeID{})
	ctx := f.ctx
	if slices.ContainsFunc(f.operations, (*operation).mayOpenSnapshot) {
		ctx = c.ctx // Only the response names the snapshot, which must be released if its caller has left.
	}
	switch len(f.operations) {
	case 0:
	case 1:
		a.method, a.request = pb.DatabaseService_Read_FullMethodName, f.operations[0].request
		response := &pb.ReadResponse{}
		if err := c.invoke(ctx, a, response); err != nil {
			c.queue.fail(f, err)
			return
		}
		c.deliverReads(f, a, []*pb.ExchangeResponse_ReadOutcome{
			{Result: &pb.ExchangeResponse_ReadOutcome_Response{Response: response}}})
	default:
		c.queue.fail(f, c.queue.forOperations(c.exchangeReads(ctx, f, a)))
	}
}

func (op *operation) mayOpenSnapshot() bool {
	return op.request.(*pb.ReadRequest).GetOpenSnapshot() != pb.ReadRequest_OPEN_SNAPSHOT_NEVER
}

// exchangeReads returns the error of the reads that have had no outcome.
func (c *client) exchangeReads(ctx context.Context, f *flight, a attempt) error {
	request := &pb.ExchangeRequest{Reads: make([]*pb.ReadRequest, len(f.operations))}
	for i, op := range f.operations {
		request.Reads[i] = op.request.(*pb.ReadRequest)
	}
	a.method, a.request, a.isStream = pb.DatabaseService_Exchange_FullMethodName, request, true
	k, err := c.start(ctx, a)
	if err != nil {
		return err
	}
	defer k.end()
	for {
		var response pb.ExchangeResponse
		switch err := k.receive(&response); err {
		case nil:
			c.deliverReads(f, a, response.Reads)
		case io.EOF:
			return failureOfOutcome(a.route.endpoint.host.name, nil)
		default:
			return err
		}
	}
}

func (c *client) deliverReads(f *flight, a attempt, outcomes []*pb.ExchangeResponse_ReadOutcome) {
	for _, outcome := range outcomes {
		if int(outcome.Index) >= len(f.operations) {
			continue
		}
		var err error
		response := outcome.GetResponse()
		if response == nil {
			failed := failureOfOutcome(a.route.endpoint.host.name, outcome.GetFailure())
			c.noteFailure(a, failed, time.Now())
			err = failed
		}
		op := f.operations[outcome.Index]
		c.queue.mu.Lock()
		isWanted := c.queue.finish(op, response, err)
		c.queue.mu.Unlock()
		if !isWanted && response.GetSnapshot() != nil {
			c.updateLeases(&pb.ReadRequest{ReleaseSnapshots: [][]byte{response.Snapshot},
				ReleaseHoldId: op.request.(*pb.ReadRequest).GetHold().GetId()})
		}
	}
}

// readBytes is much cheaper than proto.Size, and never less by more than the framing.
func readBytes(request *pb.ReadRequest) int {
	bytes := len(request.GetSnapshot()) + 64*(len(request.ReleaseSnapshots)+len(request.RenewSnapshots))
	for _, query := range request.Queries {
		bytes += spanBytes(query.Span)
	}
	return bytes
}

func spanBytes(span *pb.Span) int {
	const framingBytes = 32
	return framingBytes + len(span.Keyspace.Name) + len(span.GetKey()) + len(span.GetRange().GetStart()) +
		len(span.GetRange().GetEnd())
}
