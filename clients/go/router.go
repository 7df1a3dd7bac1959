// SPDX-License-Identifier: Apache-2.0

// Chooses the address for each attempt (docs/reference/protocol.md, "Routing").
//
// An address gets calls only while it works, which a probe has shown: a GetStatus for which no call
// waits. So no call is spent on a dead or hidden member, and no secret goes to a stranger's port.
// Members forward writes, so the client needs only one working address, whichever member that is.

package firn

import (
	"context"
	"crypto/tls"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"

	pb "firn.example/firn/firnv1"
)

// A host is a name from the URL or from a member's status. Each of its addresses is an endpoint.
type host struct {
	name        string
	isNamed     bool // By the user.
	endpoints   []*endpoint
	isResolving bool
	resolvedAt  time.Time
	problem     string // Why the name has no address.
}

type endpoint struct {
	host    *host
	address string
	standing
	link     *link   // Nil until the next probe.
	spares   []*link // They take the calls for which that link has no room.
	probedAt time.Time
	missedAt time.Time             // When a probe last ended without finding the client's cluster.
	status   *pb.GetStatusResponse // From the last probe. Nil if that has failed.
	problem  string                // Why it does not work.
	isDirect bool                  // The member advertises this address, so no balancer is in between.
	isWrong  bool                  // No retry cures the problem.
}

// A route is the way of one attempt. Return it with [router.release].
type route struct {
	endpoint *endpoint
	link     *link
	cluster  uint64
	term     uint64
	// The member must not forward the write. Its refusal is the only prompt news that the leadership
	// has moved, perhaps to members that the client has not heard of yet.
	expectsLeader bool
}

type router struct {
	ctx     context.Context // Ends when the client is closed.
	url     *clusterURL
	network network
	baseTLS *tls.Config

	mu           sync.Mutex
	tls          *tls.Config // The last usable one. Nil without TLS.
	hosts        []*host
	links        map[*link]bool // All that are open.
	changed      chan struct{}  // Closed and replaced after each probe or lookup.
	cluster      uint64         // 0 until a member has answered.
	origin       uint64
	term         uint64
	isDirect     bool // An address in the URL is a member's own.
	checkedAt    time.Time
	surveyedAt   time.Time
	foreignSince time.Time // When a possible successor of the cluster first answered.
}

func newRouter(ctx context.Context, u *clusterURL, n network, baseTLS *tls.Config) (*router, error) {
	r := &router{ctx: ctx, url: u, network: n, baseTLS: baseTLS, links: map[*link]bool{},
		changed: make(chan struct{})}
	for _, name := range u.hosts {
		r.hosts = append(r.hosts, &host{name: name, isNamed: true})
	}
	var err error
	if u.hasTLS {
		r.tls, err = loadTLS(u, baseTLS)
	}
	return r, err
}

// isPreferred is false for the members' own addresses if the URL names a proxy. That may supply
// the client's identity, so the client leaves it only when it fails, and never merely to be faster.
func (r *router) isPreferred(h *host) bool { return h.isNamed || r.isDirect }

func (r *router) endpoints(yield func(*endpoint) bool) {
	for _, h := range r.hosts {
		for _, e := range h.endpoints {
			if !yield(e) {
				return
			}
		}
	}
}

// choose returns nil if no address works. The nearer one may still lack samples.
func (r *router) choose(now time.Time) (usual, nearer *endpoint) {
	for e := range r.endpoints {
		e.isPreferred = r.isPreferred(e.host)
		e.isOverdue = e.works && e.link.isProbing() && e.link.isSilentSince(e.link.probingSince) &&
			now.Sub(e.link.probingSince) >= suspicionTime+e.roundTrip()
		if e.works && (usual == nil || compareForWrites(&e.standing, &usual.standing, now) < 0) {
			usual = e
		}
	}
	for e := range r.endpoints {
		if e.works && isClearlyNearer(&e.standing, &usual.standing, now) &&
			(nearer == nil || e.roundTrip() < nearer.roundTrip()) {
			nearer = e
		}
	}
	return usual, nearer
}

// pick waits for a working address. It fails once all probes have failed.
func (r *router) pick(ctx context.Context, isRead bool) (route, error) {
	for hasSurveyed := false; ; hasSurveyed = true {
		r.mu.Lock()
		now := time.Now()
		e, nearer := r.choose(now)
		if e != nil {
			if isRead && nearer != nil && min(len(e.roundTrips), len(nearer.roundTrips)) == samplesMax {
				e = nearer
			}
			r.refresh(e, now)
			l := r.linkWithRoom(e)
			l.calls++
			rt := route{e, l, r.cluster, r.term, !isRead && e.leads && e.isDirect}
			r.mu.Unlock()
			return rt, nil
		}
		if !hasSurveyed || r.isSurveying() {
			r.survey(now, true)
		}
		if !r.isSurveying() {
			defer r.mu.Unlock()
			return route{}, r.describeOutage()
		}
		changed := r.changed
		r.mu.Unlock()
		select {
		case <-changed:
		case <-time.After(probeInterval): // One address may stay silent, while another returns.
		case <-ctx.Done():
			return route{}, ctx.Err()
		case <-r.ctx.Done():
			return route{}, closedError()
		}
	}
}

// linkWithRoom opens further connections as needed. gRPC would queue a call beyond the peer's limit,
// behind feeds and waits for holds that may never end. HAProxy allows 100 calls, and nginx 128.
func (r *router) linkWithRoom(e *endpoint) *link {
	const callsMax = 90
	if e.link.calls < callsMax {
		return e.link
	}
	for _, spare := range e.spares {
		if spare.calls < callsMax {
			return spare
		}
	}
	spare, err := r.dial(e)
	if err != nil {
		return e.link
	}
	e.spares, r.links[spare] = append(e.spares, spare), true
	return spare
}

// outage says why no address works. It returns nil if one does.
func (r *router) outage() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.describeOutage()
}

func (r *router) describeOutage() error {
	if r.ctx.Err() != nil {
		return closedError()
	}
	var problems []string
	code := codes.InvalidArgument
	for _, h := range r.hosts {
		if len(h.endpoints) == 0 && h.isNamed {
			problems = append(problems, h.name+": "+orSilence(h.problem))
			code = codes.Unavailable
		}
		for _, e := range h.endpoints {
			if e.works {
				return nil
			}
			if h.isNamed {
				problems = append(problems, h.name+": "+orSilence(e.problem))
			}
			// A running client has seen its settings work, so it waits for the members to be corrected.
			if !e.isWrong || r.cluster != 0 {
				code = codes.Unavailable
			}
		}
	}
	return &failure{code: code, message: strings.Join(slices.Compact(problems), "; "),
		effect: pb.Effect_EFFECT_NOT_APPLIED}
}

func orSilence(problem string) string {
	if problem == "" {
		return "no answer: check the address and the network"
	}
	return problem
}

// share lets another call use the route. Each must release it.
func (r *router) share(rt route) route {
	r.mu.Lock()
	defer r.mu.Unlock()
	rt.link.calls++
	return rt
}

func (r *router) release(rt route) {
	r.mu.Lock()
	defer r.mu.Unlock()
	rt.link.calls--
	r.closeIfDone(rt.link)
}

// noteFailure moves the next attempts away from a route that has failed one sent at that time.
func (r *router) noteFailure(rt route, f *failure, sentAt time.Time) {
	isBroken := rt.link.conn.GetState() != connectivity.Ready || (f.isTimeout && rt.link.isSilentSince(sentAt))
	r.mu.Lock()
	defer r.mu.Unlock()
	now, e := time.Now(), rt.endpoint
	if rt.term == r.term {
		for each := range r.endpoints { // A member may have several addresses.
			if each == e || (each.status != nil && each.status.NodeId == e.status.GetNodeId()) {
				each.failedAt = now
			}
		}
		if f.reason == pb.ErrorDetail_NOT_LEADER {
			e.leads, e.probedAt = false, time.Time{}
		}
	}
	if isBroken && e.link == rt.link {
		e.problem, e.probedAt = f.message, time.Time{}
		r.retire(e)
	} else if isBroken {
		e.spares = slices.DeleteFunc(e.spares, func(spare *link) bool { return spare == rt.link })
		r.retireLink(rt.link)
	}
	r.survey(now, true)
}

// noteDelay looks for a new leader while an attempt is overdue, and reports whether another address
// has one. The attempt is then stuck at the old leader, or at a follower that waits for it.
func (r *router) noteDelay(rt route) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	r.survey(now, true)
	e, _ := r.choose(now)
	return r.term > rt.term && e != nil && e != rt.endpoint && e.knowsLeader
}

// noteUse keeps the members current for a client that only follows changes.
func (r *router) noteUse(rt route) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.refresh(rt.endpoint, time.Now())
}

func (r *router) clusterID() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.cluster
}

func (r *router) retire(e *endpoint) {
	if e.link != nil {
		r.retireLink(e.link)
	}
	for _, spare := range e.spares {
		r.retireLink(spare)
	}
	e.works, e.link, e.spares = false, nil, nil
}

// retireLink lets the calls on the link go on, because it may only be slow.
func (r *router) retireLink(l *link) {
	l.isRetired = true
	r.closeIfDone(l)
}

func (r *router) closeIfDone(l *link) {
	if l.isRetired && l.calls == 0 && r.links[l] {
		delete(r.links, l)
		go l.conn.Close() // It waits for gRPC's goroutines.
	}
}

// close requires that the router's context has ended.
func (r *router) close() {
	r.mu.Lock()
	links := r.links
	r.links = nil
	for e := range r.endpoints {
		e.works = false
	}
	r.mu.Unlock()
	var closing sync.WaitGroup
	for l := range links {
		closing.Go(func() { _ = l.conn.Close() })
	}
	closing.Wait()
}
