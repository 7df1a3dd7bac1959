// SPDX-License-Identifier: Apache-2.0

// The pages of a stream of changes (docs/reference/protocol.md, "Follow changes"). Each page is one
// call of the retry loop, whose attempts read the open stream, or open one at the last revision.

package firn

import (
	"context"
	"io"
	"time"

	"google.golang.org/grpc/codes"

	pb "firn.example/firn/firnv1"
)

// A member answers at least this often, so silence for much longer shows that it is gone.
const answerInterval, feedPatience = 2 * time.Second, 5 * time.Second

type feed struct {
	client   *client
	span     *pb.Span // Nil for all keyspaces.
	revision uint64
	cluster  uint64 // That the revision is from. It is 0 before the first page.
	call     *call
}

func (f *feed) next(ctx context.Context) (*pb.ChangesResponse, error) {
	c := f.client
	if err := c.checkOpen(); err != nil {
		return nil, err
	}
	page := &pb.ChangesResponse{}
	err := c.retry(ctx, c.url.timeout+feedPatience, func(attemptCtx context.Context, h *history) error {
		if f.call == nil {
			if err := f.open(ctx, attemptCtx, h); err != nil {
				return err
			}
		}
		k := f.call
		stop := context.AfterFunc(attemptCtx, func() { k.cancel(nil) })
		err := k.receive(page)
		if err == io.EOF { // A proxy may end a stream without an error.
			err = &failure{address: k.route.endpoint.host.name, code: codes.Unavailable, message: "the stream has ended"}
		}
		c.router.noteUse(k.route)
		if isIntact := stop(); err != nil || !isIntact {
			f.drop()
		}
		return err
	})
	if err == nil {
		f.revision, f.cluster = page.Revision, page.ClusterId
	}
	return page, err
}

// open makes a stream that lasts as long as ctx.
func (f *feed) open(ctx, attemptCtx context.Context, h *history) error {
	c := f.client
	if err := c.unsettled.wait(attemptCtx, h); err != nil {
		return err
	}
	a, err := c.prepare(attemptCtx, true)
	if err != nil {
		return err
	}
	request := &pb.ChangesRequest{AfterRevision: f.revision, ClusterId: f.cluster,
		Scope: &pb.ChangesRequest_AllKeyspaces{AllKeyspaces: true}, WaitMs: uint32(milliseconds(answerInterval))}
	if f.span != nil {
		request.Scope = &pb.ChangesRequest_Span{Span: f.span}
	}
	a.method, a.request, a.isStream, a.isFeed = pb.DatabaseService_Follow_FullMethodName, request, true, true
	a.patience = feedPatience << min(h.timeouts, 10)
	if f.call, err = c.start(ctx, a); err != nil {
		c.router.release(a.route)
	}
	return err
}

func (f *feed) drop() {
	if f.call != nil {
		f.call.end()
		f.client.router.release(f.call.route)
		f.call = nil
	}
}
