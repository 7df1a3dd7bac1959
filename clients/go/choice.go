// SPDX-License-Identifier: Apache-2.0

// The pure rules by which the router chooses among addresses.

package firn

import (
	"cmp"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	pb "firn.example/firn/firnv1"
)

const (
	// A member whose status looks well may still fail calls. It is passed over for this long.
	avoidanceTime = 2 * time.Second
	// The first round trip includes the handshakes, and a busy moment can spoil any. So it takes
	// more samples to move the reads away from the leader than to leave them there.
	samplesMin, samplesMax = 2, 8
)

// A standing is what the client has seen of one address.
type standing struct {
	works       bool // Its last status was from the client's cluster, and its link has held since.
	isPreferred bool // See [router.isPreferred].
	isOverdue   bool // It has been silent since a probe that it should have answered by now.
	knowsLeader bool
	leads       bool // In the newest term that the client has heard of.
	failedAt    time.Time
	roundTrips  []time.Duration // The newest, at most samplesMax.
}

func (s *standing) roundTrip() time.Duration { return slices.Min(s.roundTrips) }

func (s *standing) isAvoided(now time.Time) bool { return now.Sub(s.failedAt) < avoidanceTime }

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// compareForWrites sorts the best of the working addresses first. Any member forwards a write, so
// the leader only saves a hop. If all have failed lately, they take turns.
func compareForWrites(a, b *standing, now time.Time) int {
	if a.isAvoided(now) || b.isAvoided(now) {
		return a.failedAt.Compare(b.failedAt)
	}
	return cmp.Or(trueFirst(a.knowsLeader, b.knowsLeader), trueFirst(a.isPreferred, b.isPreferred),
		trueFirst(!a.isOverdue, !b.isOverdue), trueFirst(a.leads, b.leads), cmp.Compare(a.roundTrip(), b.roundTrip()))
}

// isClearlyNearer reports whether reads should go to the other address. A follower must ask the
// leader before it answers, which pays only if the leader is in another zone. Both margins keep the
// jitter within one rack from deciding.
func isClearlyNearer(other, usual *standing, now time.Time) bool {
	const factor, gainMin = 3, 500 * time.Microsecond
	return other.isPreferred && other.knowsLeader && !other.isOverdue && !other.isAvoided(now) &&
		other.roundTrip() <= usual.roundTrip()/factor && usual.roundTrip()-other.roundTrip() >= gainMin
}

// isMachineLocal reports whether the address means another place on each machine.
func isMachineLocal(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	ip, _ := netip.ParseAddr(host)
	return host == "localhost" || ip.IsLoopback() || ip.IsUnspecified()
}

// otherMembers returns the addresses that the client may use after this status, and whether the
// member that has answered at this name and address advertises them itself. If it does not, a
// proxy is in between. A socket or a tunnel may be what keeps the traffic private, so a client never
// goes around one.
func otherMembers(status *pb.GetStatusResponse, name, address string) (members []string, isDirect bool) {
	for _, member := range status.Members {
		advertised := hostAndPort(member.ClientAddress)
		if member.NodeId == status.NodeId {
			isDirect = advertised == name || advertised == address
		} else if advertised != "" && (isMachineLocal(address) || !isMachineLocal(advertised)) {
			members = append(members, advertised)
		}
	}
	if strings.HasPrefix(address, "/") || (isMachineLocal(address) && !isDirect) {
		return nil, false
	}
	return members, isDirect
}

// mayReplace reports whether a foreign cluster may be the successor of the client's, as after a
// restore. Only two known origins prove that clusters are unrelated.
func mayReplace(origin uint64, foreign *pb.GetStatusResponse) bool {
	return foreign.ClusterId != 0 && (origin == 0 || foreign.OriginId == 0 || origin == foreign.OriginId)
}
