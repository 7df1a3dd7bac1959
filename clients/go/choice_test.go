// SPDX-License-Identifier: Apache-2.0

package firn

import (
	"slices"
	"testing"
	"time"

	pb "firn.example/firn/firnv1"
)

func standingWith(roundTrip time.Duration, change func(*standing)) *standing {
	s := &standing{works: true, isPreferred: true, knowsLeader: true, roundTrips: []time.Duration{time.Hour, roundTrip}}
	if change != nil {
		change(s)
	}
	return s
}

func TestAddressesAreRankedForWrites(t *testing.T) {
	now := time.Now()
	bestFirst := []*standing{
		standingWith(9, func(s *standing) { s.leads, s.failedAt = true, now.Add(-avoidanceTime) }),
		standingWith(7, nil),
		standingWith(8, nil),
		standingWith(6, func(s *standing) { s.leads, s.isOverdue = true, true }),
		standingWith(5, func(s *standing) { s.leads, s.isPreferred = true, false }),
		standingWith(4, func(s *standing) { s.knowsLeader = false }),
		standingWith(3, func(s *standing) { s.failedAt = now.Add(-time.Second) }),
		standingWith(2, func(s *standing) { s.leads, s.failedAt = true, now }),
	}
	for i, better := range bestFirst {
		for _, worse := range bestFirst[i+1:] {
			if compareForWrites(better, worse, now) >= 0 || compareForWrites(worse, better, now) <= 0 {
				t.Errorf("%+v does not rank before %+v", better, worse)
			}
		}
	}
}

func TestReadsMoveOnlyToAHealthyAddressThatIsClearlyNearer(t *testing.T) {
	const us, ms = time.Microsecond, time.Millisecond
	now := time.Now()
	for _, c := range []struct {
		other, usual time.Duration
		change       func(*standing)
		want         bool
	}{
		{ms, 3 * ms, nil, true},
		{ms + us, 3 * ms, nil, false},
		{100 * us, 600 * us, nil, true},
		{100 * us, 599 * us, nil, false},
		{ms, 30 * ms, func(s *standing) { s.isPreferred = false }, false},
		{ms, 30 * ms, func(s *standing) { s.knowsLeader = false }, false},
		{ms, 30 * ms, func(s *standing) { s.isOverdue = true }, false},
		{ms, 30 * ms, func(s *standing) { s.failedAt = now }, false},
	} {
		if other := standingWith(c.other, c.change); isClearlyNearer(other, standingWith(c.usual, nil), now) != c.want {
			t.Errorf("%+v against %v: want %v", other, c.usual, c.want)
		}
	}
}

func TestAdvertisedAddressesAreUsedOnlyWhereTheyMeanTheSame(t *testing.T) {
	for _, c := range []struct {
		name, address string
		advertised    []string // The first is that of the member that has answered.
		want          []string
		isDirect      bool
	}{
		{"a:1", "10.0.0.1:1", []string{"a:1", "b:1", "c"}, []string{"b:1", "c:7101"}, true},
		{"all:1", "10.0.0.1:1", []string{"10.0.0.1:1", "b:1"}, []string{"b:1"}, true},
		{"balancer:1", "10.0.0.9:1", []string{"a:1", "b:1"}, []string{"b:1"}, false},
		{"a:1", "10.0.0.1:1", []string{"a:1", "localhost:2", "[::1]:2", "0.0.0.0:2", "", "unix:///s"}, nil, true},
		{"localhost:1", "127.0.0.1:1", []string{"127.0.0.1:1", "127.0.0.1:2"}, []string{"127.0.0.1:2"}, true},
		{"localhost:9", "127.0.0.1:9", []string{"a:1", "b:1"}, nil, false},
		{"/s", "/s", []string{"a:1", "b:1"}, nil, false},
	} {
		status := &pb.GetStatusResponse{NodeId: 1}
		for i, address := range c.advertised {
			status.Members = append(status.Members, &pb.Member{NodeId: uint64(i + 1), ClientAddress: address})
		}
		if got, isDirect := otherMembers(status, c.name, c.address); !slices.Equal(got, c.want) || isDirect != c.isDirect {
			t.Errorf("%+v: got %v and %v", c, got, isDirect)
		}
	}
}

func TestOnlyTwoKnownOriginsProveClustersUnrelated(t *testing.T) {
	for _, c := range []struct {
		origin, foreignID, foreignOrigin uint64
		want                             bool
	}{{1, 2, 1, true}, {1, 2, 2, false}, {0, 2, 2, true}, {1, 2, 0, true}, {1, 0, 0, false}} {
		if mayReplace(c.origin, &pb.GetStatusResponse{ClusterId: c.foreignID, OriginId: c.foreignOrigin}) != c.want {
			t.Errorf("%+v", c)
		}
	}
}
