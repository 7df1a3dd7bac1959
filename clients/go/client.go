// SPDX-License-Identifier: Apache-2.0

// What the handles of one database share, and its life from the open to the close.

package firn

import (
	"cmp"
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	pb "firn.example/firn/firnv1"
)

type client struct {
	url        *clusterURL
	isReadOnly bool
	ctx        context.Context // Ends with the close, and so does all work in the background.
	cancel     context.CancelFunc
	isClosed   atomic.Bool

	router       *router
	login        login
	sessions     sessions
	queue        queue
	unsettled    unsettledWrites
	heldWrites   *places
	holdRequests *places
	largeWrites  *places
	shared       singleflight.Group
	lifetimes    sync.Map // Each keyspace's default in milliseconds when it was last opened, by its number.

	mu       sync.Mutex
	views    map[*view]bool // Those with a snapshot or a hold.
	updates  sync.WaitGroup // Renewals and releases in flight.
	isQuiet  bool           // No further update starts.
	finished sync.Once
}

func newClient(u *clusterURL, s settings) (*client, error) {
	c := &client{url: u, isReadOnly: s.isReadOnly, login: login{user: u.user, password: u.password, token: u.token},
		heldWrites: newPlaces(heldWritesMax), holdRequests: newPlaces(holdRequestsMax),
		largeWrites: newPlaces(largeWritesMax), views: map[*view]bool{}}
	c.queue.client = c
	c.ctx, c.cancel = context.WithCancel(context.Background())
	var err error
	if c.router, err = newRouter(c.ctx, u, s.network, s.tls); err != nil {
		c.cancel()
		return nil, err
	}
	return c, nil
}

// connect waits for a member's status. Unless the URL asks it to wait for a starting server, it
// gives up once every address has failed a few times.
func (c *client) connect(ctx context.Context) error {
	const impatience = 3 * probeInterval
	return c.retry(ctx, c.openingTimeout(), func(ctx context.Context, h *history) error {
		rt, err := c.router.pick(ctx, false)
		if err == nil {
			c.router.release(rt)
		} else if f := asFailure(err); f != nil && c.url.openingTimeout == 0 && time.Since(h.beganAt) > impatience {
			return f.toError()
		}
		return err
	})
}

func (c *client) openingTimeout() time.Duration { return cmp.Or(c.url.openingTimeout, c.url.timeout) }

// prepare returns an attempt with a route and a token. The caller must release the route.
func (c *client) prepare(ctx context.Context, isRead bool) (attempt, error) {
	rt, err := c.router.pick(ctx, isRead)
	if err != nil {
		return attempt{}, c.orClosed(err)
	}
	token, err := c.token(ctx, rt)
	if err != nil {
		c.router.release(rt)
		return attempt{}, err
	}
	return attempt{route: rt, token: token}, nil
}

// once runs a job that concurrent attempts need before they can be sent. The job outlasts the caller
// that has started it, or callers with short deadlines would never see its end.
func (c *client) once(ctx context.Context, name string, rt route, job func(route) error) error {
	rt = c.router.share(rt)
	ended := make(chan error, 1)
	go func() {
		defer c.router.release(rt)
		_, err, _ := c.shared.Do(name, func() (any, error) { return nil, job(rt) })
		ended <- err
	}()
	select {
	case err := <-ended:
		return asNotApplied(err)
	case <-ctx.Done():
		return c.orClosed(ctx.Err())
	}
}

func (c *client) orClosed(err error) error {
	if c.ctx.Err() != nil {
		return closedError()
	}
	return err
}

func (c *client) checkOpen() error {
	if c.isClosed.Load() {
		return closedError()
	}
	return nil
}

func (c *client) checkWritable() error {
	if c.isReadOnly {
		return errorf(ErrReadOnly, "the database was opened with firn.ReadOnly")
	}
	return c.checkOpen()
}

// updateLeases sends renewals or releases in the background. One that fails is made up for by the
// next renewal, or by the member's own timeout.
func (c *client) updateLeases(request *pb.ReadRequest) {
	request.Consistency = &pb.Consistency{Level: &pb.Consistency_Stale_{Stale: &pb.Consistency_Stale{}}}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.isQuiet {
		c.updates.Go(func() { _, _ = c.readWithin(c.ctx, min(c.url.timeout, 10*time.Second), request) })
	}
}

func (c *client) forget(v *view) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.views, v)
}

// close spends a moment on what the cluster would otherwise keep until a timeout: snapshots, holds,
// undecided writes and the session. An absent cluster gets no time at all.
func (c *client) close() {
	const farewellTime = time.Second
	c.isClosed.Store(true)
	c.finished.Do(func() {
		defer c.router.close()
		defer c.cancel()
		c.mu.Lock()
		views := maps.Clone(c.views)
		c.mu.Unlock()
		for v := range views {
			v.close()
		}
		c.mu.Lock()
		c.isQuiet = true
		c.mu.Unlock()
		if c.router.outage() != nil {
			return
		}
		defer time.AfterFunc(farewellTime, c.cancel).Stop()
		_ = c.unsettled.wait(c.ctx, &history{})
		if session := c.sessions.detach(); session != 0 {
			if a, err := c.prepare(c.ctx, false); err == nil {
				a.method, a.patience = pb.KVService_CloseSession_FullMethodName, farewellTime
				a.request = &pb.CloseSessionRequest{Session: session}
				_ = c.invoke(c.ctx, a, &pb.CloseSessionResponse{})
				c.router.release(a.route)
			}
		}
		c.updates.Wait()
	})
}
