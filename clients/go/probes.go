// SPDX-License-Identifier: Apache-2.0

// How the router learns about addresses: it looks up names, and probes each address with a
// GetStatus. Both run in the background, and only while the client is in use.
//
// All methods here require the router's mutex, except for those that run as goroutines.

package firn

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "firn.example/firn/firnv1"
)

const (
	probeInterval  = 100 * time.Millisecond // The least, unless the probe measures a distance.
	lookupInterval = time.Second
	// Without a failure, only the address in use is asked, for news of the leader and the members.
	checkInterval  = 2 * time.Second
	surveyInterval = time.Minute
)

// refresh is called for each use of the endpoint.
func (r *router) refresh(e *endpoint, now time.Time) {
	if now.Sub(r.surveyedAt) >= surveyInterval {
		r.survey(now, false)
	} else if now.Sub(r.checkedAt) >= checkInterval {
		r.checkedAt = now
		r.startProbe(e, now)
	}
}

// survey probes the preferred addresses, or after a failure all.
func (r *router) survey(now time.Time, afterFailure bool) {
	r.surveyedAt, r.checkedAt = now, now
	for _, h := range r.hosts {
		if !r.isPreferred(h) && !afterFailure {
			continue
		}
		if !h.isResolving && now.Sub(h.resolvedAt) >= lookupInterval {
			h.isResolving = true
			go r.resolve(h)
		}
		for _, e := range h.endpoints {
			if now.Sub(e.probedAt) >= probeInterval {
				r.startProbe(e, now)
			}
		}
	}
}

// isSurveying reports whether a first answer is outstanding, or any address is silent.
func (r *router) isSurveying() bool {
	for e := range r.endpoints {
		if e.link != nil && e.link.isProbing() {
			return true
		}
	}
	return slices.ContainsFunc(r.hosts, func(h *host) bool { return h.isResolving })
}

func (r *router) announce() {
	close(r.changed)
	r.changed = make(chan struct{})
}

// resolve keeps the old addresses if the name server fails.
func (r *router) resolve(h *host) {
	addresses, err := r.addressesOf(h.name)
	r.mu.Lock()
	defer r.mu.Unlock()
	defer r.announce()
	now := time.Now()
	h.isResolving, h.resolvedAt = false, now
	if err != nil {
		h.problem = err.Error()
		return
	}
	if !slices.Contains(r.hosts, h) {
		return
	}
	// A name server may return only some of the addresses each time.
	h.endpoints = slices.DeleteFunc(h.endpoints, func(e *endpoint) bool {
		isGone := !e.works && !slices.Contains(addresses, e.address)
		if isGone {
			r.retire(e)
		}
		return isGone
	})
	const endpointsMax = 16
	for _, address := range addresses {
		isKnown := slices.ContainsFunc(h.endpoints, func(e *endpoint) bool { return e.address == address })
		if !isKnown && len(h.endpoints) < endpointsMax {
			e := &endpoint{host: h, address: address}
			h.endpoints = append(h.endpoints, e)
			r.startProbe(e, now)
		}
	}
}

func (r *router) addressesOf(name string) ([]string, error) {
	hostName, port, _ := net.SplitHostPort(name)
	if _, err := netip.ParseAddr(hostName); err == nil || r.url.isUnix {
		return []string{name}, nil
	}
	addresses, err := r.network.lookUp(r.ctx, hostName)
	for i, address := range addresses {
		addresses[i] = net.JoinHostPort(address, port)
	}
	return addresses, err
}

// isRedundant reports whether the URL has the same address under another name. The advertised name
// is used only if that one has failed, perhaps because the certificate lacks it.
func (r *router) isRedundant(e *endpoint) bool {
	for named := range r.endpoints {
		if named.host.isNamed && named.address == e.address && (named.works || named.missedAt.IsZero()) {
			return !e.host.isNamed && !e.works
		}
	}
	return false
}

func (r *router) startProbe(e *endpoint, now time.Time) {
	if r.ctx.Err() != nil || !slices.Contains(e.host.endpoints, e) || r.isRedundant(e) ||
		(e.link != nil && e.link.isProbing()) {
		return
	}
	e.probedAt = now
	if e.link == nil {
		l, err := r.dial(e)
		if err != nil {
			e.problem, e.isWrong = err.Error(), true
			return
		}
		e.link, r.links[l] = l, true
	}
	timeout := 5 * time.Second // It covers the handshakes.
	if e.link.hasReplied {
		timeout = 2 * time.Second
	}
	e.link.probingSince = now
	e.link.calls++
	go r.probe(e, e.link, timeout)
}

func (r *router) dial(e *endpoint) (*link, error) {
	if r.url.isUnix {
		return newLink(r.network, "unix", e.address, "localhost", nil)
	}
	if r.tls != nil {
		if renewed, err := loadTLS(r.url, r.baseTLS); err == nil { // A renewal may be half done.
			r.tls = renewed
		}
	}
	return newLink(r.network, "tcp", e.address, e.host.name, r.tls)
}

func (r *router) probe(e *endpoint, l *link, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(r.ctx, timeout)
	defer cancel()
	sentAt := time.Now()
	answer, err := pb.NewClusterServiceClient(l.conn).GetStatus(ctx, &pb.GetStatusRequest{})
	now := time.Now()

	r.mu.Lock()
	defer r.mu.Unlock()
	defer r.announce()
	l.probingSince = time.Time{}
	l.calls--
	r.closeIfDone(l)
	switch {
	case e.link != l || r.ctx.Err() != nil:
		return
	case err == nil:
		l.hasReplied = true
		e.status = answer
		e.roundTrips = append(e.roundTrips[max(len(e.roundTrips)+1-samplesMax, 0):], now.Sub(sentAt))
		r.noteStatus(e, now)
	case e.works && status.Code(err) == codes.DeadlineExceeded && !l.isSilentSince(now.Add(-timeout/2)):
		return // The probe waits behind a large response.
	default:
		e.status = nil
		e.problem, e.isWrong = explainProbe(err, r.url.hasTLS)
		r.retire(e)
	}
	if !e.works {
		e.missedAt = now
	}
	r.findSuccessor(now)
	r.measureDistances(now)
}

func (r *router) noteStatus(e *endpoint, now time.Time) {
	answer := e.status
	if r.cluster == 0 {
		r.cluster = answer.ClusterId
	}
	if e.works = answer.ClusterId == r.cluster && r.cluster != 0; !e.works {
		e.problem, e.isWrong = "the node has not joined a cluster yet", false
		if answer.ClusterId != 0 {
			e.problem = fmt.Sprintf("the node is in cluster %016x, not in %016x", answer.ClusterId, r.cluster)
		}
		return
	}
	r.foreignSince = time.Time{}
	r.origin = max(r.origin, answer.OriginId) // A joining member reports none.
	e.knowsLeader = answer.LeaderId != 0 && answer.Term >= r.term && answer.Failure == ""
	e.leads = e.knowsLeader && answer.LeaderId == answer.NodeId
	isNews := e.knowsLeader && answer.Term > r.term
	if isNews {
		r.term = answer.Term
		for other := range r.endpoints {
			other.failedAt = time.Time{}
			other.leads = other.leads && other == e
		}
	}
	if r.noteMembers(e) || isNews {
		r.surveyAgain(e, now)
	}
}

// surveyAgain asks the others at once, because their last answers are outdated.
func (r *router) surveyAgain(source *endpoint, now time.Time) {
	for e := range r.endpoints {
		if e != source {
			e.probedAt = time.Time{}
		}
	}
	r.survey(now, false)
}

// noteMembers reports whether it has added a host. Only the leader's list removes any, but a member
// that was just removed may be the last one that the client knows, so each list adds.
func (r *router) noteMembers(e *endpoint) bool {
	members, isDirect := otherMembers(e.status, e.host.name, e.address)
	e.isDirect, r.isDirect = isDirect, r.isDirect || (isDirect && e.host.isNamed)
	if e.leads {
		r.hosts = slices.DeleteFunc(r.hosts, func(h *host) bool {
			isGone := !h.isNamed && !slices.ContainsFunc(e.status.Members,
				func(member *pb.Member) bool { return hostAndPort(member.ClientAddress) == h.name })
			if isGone {
				for _, each := range h.endpoints {
					r.retire(each)
				}
				h.endpoints = nil
			}
			return isGone
		})
	}
	count := len(r.hosts)
	for _, name := range members {
		if !slices.ContainsFunc(r.hosts, func(h *host) bool { return h.name == name }) {
			r.hosts = append(r.hosts, &host{name: name})
		}
	}
	return len(r.hosts) > count
}

// findSuccessor moves the client to a cluster that has replaced its own. The successor must answer
// at an address that the user has named, and since then a probe of every other address must have
// failed to find the old cluster. Any other foreign node has merely taken over an address.
func (r *router) findSuccessor(now time.Time) {
	var successor *endpoint
	for e := range r.endpoints {
		if e.works {
			return
		}
		if e.host.isNamed && e.status != nil && e.status.ClusterId != r.cluster && mayReplace(r.origin, e.status) {
			successor = e
		}
	}
	if successor == nil || successor.link == nil {
		return
	}
	if r.foreignSince.IsZero() {
		r.foreignSince = now
	}
	for e := range r.endpoints {
		if e != successor && e.missedAt.Before(r.foreignSince) {
			return
		}
	}
	r.cluster, r.origin, r.term = successor.status.ClusterId, 0, 0
	r.noteStatus(successor, now)
}

func (r *router) measureDistances(now time.Time) {
	usual, nearer := r.choose(now)
	for e := range r.endpoints {
		if !e.works || !e.isPreferred || e == usual {
			continue
		}
		samples := samplesMin
		if e == nearer {
			samples = samplesMax
		}
		for _, each := range []*endpoint{e, usual} {
			if len(each.roundTrips) < samples {
				r.startProbe(each, now)
			}
		}
	}
}

// explainProbe also reports whether the URL is wrong, so that waiting for a server is futile. gRPC
// reports the errors of a connection only as text.
func explainProbe(err error, hasTLS bool) (problem string, isWrong bool) {
	s := status.Convert(err)
	text := strings.TrimSuffix(strings.TrimPrefix(s.Message(), `connection error: desc = "`), `"`)
	has := func(part string) bool { return strings.Contains(text, part) }
	switch {
	case s.Code() == codes.DeadlineExceeded:
		return "", false
	case has("does not look like a TLS handshake"):
		return "the port has no TLS: write firn://", true
	case has("x509:") || has("remote error: tls:"):
		return text + ": check the host's name, and ca, cert and key", true
	case s.Code() == codes.Unimplemented || has("HTTP/1.1"):
		return text + ": name the port of 'firn serve --listen'", true
	case has("Error while dialing: "):
		_, text, _ = strings.Cut(text, "Error while dialing: ")
		return text + ": check the address, and that 'firn serve' runs there", false
	case hasTLS:
		return text + ": check that the port has TLS, and whether it needs cert and key", false
	}
	return text + ": check the port, and write firns:// if it has TLS", false
}
