// SPDX-License-Identifier: Apache-2.0

// One state of the database: that of the first read. A snapshot on one member keeps it for later
// reads, and other members pass those on. The view renews its snapshot and its hold until it is closed.

package firn

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	pb "firn.example/firn/firnv1"
)

const (
	// A job whose caller knows of no snapshot starts again after at most so many losses.
	lostSnapshotsMax = 3
	// A client that dies blocks the writers of its held keys for this long.
	holdTimeout        = time.Second
	renewalsPerTimeout = 4
	// A member ends a snapshot that is not read for this long, however often it is renewed.
	unreadTimeMax = time.Hour
)

type viewUse bool

const (
	forOneJob   viewUse = false // It opens a snapshot only if the job needs a second request.
	forManyJobs viewUse = true
)

type view struct {
	client *client
	use    viewUse
	turn   chan struct{} // Until the state is fixed, one read at a time has this semaphore.
	// The first read takes the hold, unless it is nil. It is renewed for at most the limit.
	hold      *pb.Hold
	holdLimit time.Duration

	mu       sync.Mutex
	point    *pb.ReadPoint
	snapshot []byte
	openedAt time.Time
	readAt   time.Time
	hasHold  bool // It was requested.
	renewal  *time.Timer
	isLost   bool
	isClosed bool
}

func newView(c *client, use viewUse) *view {
	return &view{client: c, use: use, turn: make(chan struct{}, 1)}
}

func (v *view) state() (snapshot []byte, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch {
	case v.client.isClosed.Load():
		return nil, closedError()
	case v.isClosed:
		return nil, errorf(ErrClosed, "the snapshot is closed, or the transaction has ended")
	case v.isLost:
		return nil, errorf(ErrSnapshotLost, "an earlier read has found the snapshot gone: start a new one")
	}
	return v.snapshot, nil
}

// read sends queries of one keyspace. With needsMore, another request follows whatever the result.
func (v *view) read(ctx context.Context, request *pb.ReadRequest, needsMore bool) (*pb.ReadResponse, error) {
	request.AllowPartial = true
	snapshot, err := v.state()
	if err == nil && snapshot == nil {
		select {
		case v.turn <- struct{}{}:
		case <-ctx.Done():
			return nil, v.client.explainEnd(ctx, nil, 0)
		}
		if snapshot, err = v.state(); err == nil && snapshot == nil {
			defer func() { <-v.turn }()
			return v.readFirst(ctx, request, needsMore)
		}
		<-v.turn
	}
	if err != nil {
		return nil, err
	}
	v.mu.Lock()
	v.readAt = time.Now()
	v.mu.Unlock()
	request.State = &pb.ReadRequest_Snapshot{Snapshot: snapshot}
	response, err := v.client.read(ctx, request)
	if errors.Is(err, ErrSnapshotLost) {
		v.mu.Lock()
		v.isLost = true
		v.mu.Unlock()
	} else if errors.Is(err, ErrNoKeyspace) {
		// A keyspace that is newer than the snapshot is empty in it.
		if exists, lookupErr := v.client.hasKeyspace(ctx, request.Queries[0].Span.Keyspace); lookupErr != nil {
			return nil, lookupErr
		} else if exists {
			response, err = &pb.ReadResponse{}, nil
			for range request.Queries {
				response.Results = append(response.Results, &pb.QueryResult{})
			}
		}
	}
	return response, err
}

func (v *view) readFirst(ctx context.Context, request *pb.ReadRequest, needsMore bool) (*pb.ReadResponse, error) {
	opens := pb.ReadRequest_OPEN_SNAPSHOT_IF_REST
	if v.use == forManyJobs || needsMore {
		opens = pb.ReadRequest_OPEN_SNAPSHOT_ALWAYS
	}
	request.State, request.Hold = &pb.ReadRequest_OpenSnapshot_{OpenSnapshot: opens}, v.hold
	v.mu.Lock()
	v.hasHold = v.hold != nil
	v.mu.Unlock()
	response, err := v.client.read(ctx, request)
	if err != nil {
		return nil, err
	}
	if response.Snapshot == nil {
		hasRest := slices.ContainsFunc(response.Results, func(r *pb.QueryResult) bool { return r.Rest != nil })
		if hasRest || opens == pb.ReadRequest_OPEN_SNAPSHOT_ALWAYS {
			return nil, malformedError("a read lacks its snapshot")
		}
		return response, nil
	}
	interval := max(time.Duration(response.SnapshotTimeoutMs)*time.Millisecond/renewalsPerTimeout, 10*time.Millisecond)
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.isClosed {
		v.client.updateLeases(&pb.ReadRequest{ReleaseSnapshots: [][]byte{response.Snapshot}})
		return response, nil
	}
	v.point, v.snapshot, v.openedAt = response.Point, response.Snapshot, time.Now()
	v.readAt = v.openedAt
	v.renewal = time.AfterFunc(v.untilRenewal(interval), func() { v.renew(interval) })
	v.client.mu.Lock()
	defer v.client.mu.Unlock()
	v.client.views[v] = true
	return response, nil
}

func (v *view) holdTimeLeft() time.Duration {
	if v.hold == nil {
		return 0
	}
	return v.holdLimit - time.Since(v.openedAt)
}

func (v *view) untilRenewal(interval time.Duration) time.Duration {
	if v.holdTimeLeft() > 0 {
		return min(interval, holdTimeout/renewalsPerTimeout)
	}
	return interval
}

func (v *view) renew(interval time.Duration) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.isClosed || v.isLost || time.Since(v.readAt) > unreadTimeMax {
		v.client.forget(v) // The program may have dropped it without a close.
		return
	}
	request := &pb.ReadRequest{RenewSnapshots: [][]byte{v.snapshot}}
	if left := v.holdTimeLeft(); left > 0 {
		request.Hold = &pb.Hold{Id: v.hold.Id, TimeoutMs: uint32(milliseconds(min(left, holdTimeout)))}
	}
	v.client.updateLeases(request)
	v.renewal.Reset(v.untilRenewal(interval))
}

// detach closes the view, and returns the request that releases what it has had, or nil.
func (v *view) detach() *pb.ReadRequest {
	v.mu.Lock()
	defer v.mu.Unlock()
	wasClosed := v.isClosed
	if v.isClosed = true; wasClosed || (v.snapshot == nil && !v.hasHold) {
		return nil
	}
	release := &pb.ReadRequest{}
	if v.hasHold {
		release.ReleaseHoldId = v.hold.Id
	}
	if v.snapshot != nil {
		release.ReleaseSnapshots = [][]byte{v.snapshot}
		v.renewal.Stop()
		v.client.forget(v)
	}
	return release
}

func (v *view) close() {
	if release := v.detach(); release != nil {
		v.client.updateLeases(release)
	}
}

func (v *view) wasLost() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.isLost
}

// age is 0 until a read has opened the snapshot.
func (v *view) age() time.Duration {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.snapshot == nil {
		return 0
	}
	return time.Since(v.openedAt)
}
