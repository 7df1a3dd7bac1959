// SPDX-License-Identifier: Apache-2.0

// The state of a fake cluster. It follows docs/reference/protocol.md for sessions, fences and tokens,
// but stores only counters, which show how often a write was applied.

package firn

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	pb "firn.example/firn/firnv1"
)

// A fakeFailure has the names of its trailers, without their prefixes.
type fakeFailure struct {
	code                  codes.Code
	reason, cause, effect string
}

func (f fakeFailure) Error() string { return f.cause }

func (f fakeFailure) message() *pb.Failure {
	return &pb.Failure{Code: uint32(f.code), Message: f.cause, Detail: &pb.ErrorDetail{
		Reason: pb.ErrorDetail_Reason(pb.ErrorDetail_Reason_value[f.reason]),
		Cause:  pb.Cause(pb.Cause_value["CAUSE_"+f.cause]), Effect: pb.Effect(pb.Effect_value["EFFECT_"+f.effect])}}
}

var (
	conflict        = fakeFailure{codes.Aborted, "CONFLICT", "CONFLICT", "NEVER_APPLIED"}
	denied          = fakeFailure{codes.PermissionDenied, "", "PERMISSION_DENIED", "NOT_APPLIED"}
	invalidToken    = fakeFailure{codes.Unauthenticated, "", "INVALID_TOKEN", "NOT_APPLIED"}
	keysHeld        = fakeFailure{codes.ResourceExhausted, "OVERLOADED", "KEYS_HELD", "NOT_APPLIED"}
	noLeader        = fakeFailure{codes.Unavailable, "NO_LEADER", "NO_LEADER", "NOT_APPLIED"}
	notLeader       = fakeFailure{codes.FailedPrecondition, "NOT_LEADER", "NOT_LEADER", "NOT_APPLIED"}
	notRun          = fakeFailure{codes.FailedPrecondition, "REFUSED", "NOT_RUN", "NEVER_APPLIED"}
	otherCluster    = fakeFailure{codes.FailedPrecondition, "", "OTHER_CLUSTER", "NOT_APPLIED"}
	otherCommits    = fakeFailure{codes.FailedPrecondition, "", "ID_OF_OTHER_COMMITS", "POSSIBLY_APPLIED"}
	resultForgotten = fakeFailure{codes.FailedPrecondition, "RESULT_FORGOTTEN", "RESULT_FORGOTTEN", "NOT_APPLIED"}
	sessionExpired  = fakeFailure{codes.FailedPrecondition, "SESSION_EXPIRED", "SESSION_EXPIRED", "NOT_APPLIED"}
	snapshotLost    = fakeFailure{codes.Aborted, "SNAPSHOT_LOST", "SNAPSHOT_LOST", "NOT_APPLIED"}
	unknownMethod   = fakeFailure{codes.Unimplemented, "", "UNKNOWN_METHOD", "NOT_APPLIED"}
	changesLost     = fakeFailure{codes.NotFound, "CHANGES_LOST", "CHANGES_LOST", "NOT_APPLIED"}
)

type fakeCluster struct {
	id, origin, term uint64
	leader           *fakeMember
	token            string // The only valid one. It is empty without users.
	heldKey          string // No commit changes it.
	lastID           uint64 // Of a session or a snapshot.
	sessions         map[uint64]*fakeSession
	snapshots        map[string]bool
	counters         map[string]int64
	changes          []*pb.Change // The first has revision 1.
}

type fakeSession struct {
	highest uint64
	results map[uint64][]error // Of each commit of a request. A fence leaves none.
}

func newFakeCluster(id, origin uint64) *fakeCluster {
	return &fakeCluster{id: id, origin: origin, term: 1, lastID: id << 32, sessions: map[uint64]*fakeSession{},
		snapshots: map[string]bool{}, counters: map[string]int64{}}
}

// run applies the request, even if its client has left.
func (k *fakeCall) run() error {
	k.awaitChange()
	n := k.member.network
	n.mu.Lock()
	defer n.mu.Unlock()
	response, err := k.member.cluster.respond(k)
	k.responses = []proto.Message{response}
	return err
}

// awaitChange delays the next page of a stream that has caught up.
func (k *fakeCall) awaitChange() {
	const step = 50
	request, _ := k.request.(*pb.ChangesRequest)
	isQuiet := func() bool { return int(request.AfterRevision) == len(k.member.cluster.changes) }
	for waited := uint32(0); k.responses != nil && waited < request.GetWaitMs() && locked(k.member.network, isQuiet); waited += step {
		select {
		case <-time.After(step * time.Millisecond):
		case <-k.ctx.Done():
			return
		}
	}
}

func (c *fakeCluster) respond(k *fakeCall) (proto.Message, error) {
	switch {
	case k.method == "GetStatus":
		return c.status(k.member), nil
	case !slices.Equal(k.headers["firn-cluster"], []string{fmt.Sprintf("%016x", c.id)}):
		return nil, otherCluster
	case k.member != c.leader && k.method != "Authenticate" && k.headers["firn-forward"] != nil:
		return nil, notLeader
	case c.leader.listener == nil || c.leader.resumed != nil:
		return nil, noLeader
	case k.method == "Authenticate":
		response := &emptypb.Empty{}
		response.ProtoReflect().SetUnknown(protowire.AppendString(protowire.AppendTag(nil, 2, protowire.BytesType), c.token))
		return response, nil
	case c.token != "" && !slices.Equal(k.headers["token"], []string{c.token}):
		return nil, invalidToken
	}
	switch request := k.request.(type) {
	case *pb.OpenSessionRequest:
		c.lastID++
		c.sessions[c.lastID] = &fakeSession{results: map[uint64][]error{}}
		return &pb.OpenSessionResponse{Session: c.lastID}, nil
	case *pb.CloseSessionRequest:
		delete(c.sessions, request.Session)
		return &pb.CloseSessionResponse{}, nil
	case *pb.ReadRequest:
		return c.read(request), nil
	case *pb.CommitRequest:
		return &pb.CommitResponse{}, c.commit(request)
	case *pb.ChangesRequest:
		if request.ClusterId != 0 && request.ClusterId != c.id {
			return nil, changesLost
		}
		page := &pb.ChangesResponse{Changes: c.changes[request.AfterRevision:], Revision: uint64(len(c.changes)), ClusterId: c.id}
		request.AfterRevision = page.Revision
		return page, nil
	}
	return c.exchange(k.request.(*pb.ExchangeRequest)), nil
}

func (c *fakeCluster) status(m *fakeMember) *pb.GetStatusResponse {
	status := &pb.GetStatusResponse{ClusterId: c.id, OriginId: c.origin, NodeId: m.id, Term: c.term, LeaderId: c.leader.id}
	for _, each := range m.network.members() {
		if each.cluster == c {
			status.Members = append(status.Members, &pb.Member{NodeId: each.id, ClientAddress: each.advertised})
		}
	}
	return status
}

func (c *fakeCluster) read(request *pb.ReadRequest) *pb.ReadResponse {
	response := &pb.ReadResponse{Point: &pb.ReadPoint{ClusterId: c.id, Revision: uint64(len(c.changes))}}
	for _, query := range request.Queries {
		value := strconv.AppendInt(nil, c.counters[string(query.Span.GetKey())], 10)
		response.Results = append(response.Results, &pb.QueryResult{Entries: []*pb.Entry{{Key: query.Span.GetKey(), Value: value}}})
	}
	if request.GetOpenSnapshot() == pb.ReadRequest_OPEN_SNAPSHOT_ALWAYS {
		c.lastID++
		response.Snapshot, response.SnapshotTimeoutMs = strconv.AppendUint(nil, c.lastID, 10), 60_000
		c.snapshots[string(response.Snapshot)] = true
	}
	for _, snapshot := range request.ReleaseSnapshots {
		delete(c.snapshots, string(snapshot))
	}
	return response
}

// decide returns the results of the first request with that ID.
func (c *fakeCluster) decide(id *pb.RequestId, commits ...*pb.CommitRequest) ([]error, error) {
	s := c.sessions[id.GetSession()]
	switch {
	case s == nil:
		return nil, sessionExpired
	case id.Sequence+1024 <= s.highest:
		return nil, resultForgotten
	}
	results, isDecided := s.results[id.Sequence]
	if !isDecided {
		if len(commits) == 1 && c.isHeld(commits[0]) {
			return nil, keysHeld
		}
		for _, commit := range commits {
			results = append(results, c.apply(commit))
		}
		s.results[id.Sequence], s.highest = results, max(s.highest, id.Sequence)
	}
	return results, nil
}

func (c *fakeCluster) isHeld(commit *pb.CommitRequest) bool {
	return len(commit.Mutations) > 0 && string(commit.Mutations[0].GetAdd().GetKey()) == c.heldKey
}

func (c *fakeCluster) apply(commit *pb.CommitRequest) error {
	switch {
	case len(commit.ReadSets) > 0 && commit.ReadSets[0].Point.GetClusterId() != c.id:
		return conflict
	case c.isHeld(commit):
		return notRun
	}
	for _, m := range commit.Mutations {
		c.counters[string(m.GetAdd().GetKey())] += m.GetAdd().GetDelta()
		c.changes = append(c.changes, &pb.Change{Revision: uint64(len(c.changes) + 1), Mutation: m})
	}
	for _, snapshot := range commit.ReleaseSnapshots {
		delete(c.snapshots, string(snapshot))
	}
	return nil
}

func (c *fakeCluster) commit(request *pb.CommitRequest) error {
	results, err := c.decide(request.GetRequestId(), request)
	switch {
	case err != nil:
		return err
	case len(results) != 1:
		return otherCommits
	}
	return results[0]
}

func (c *fakeCluster) exchange(request *pb.ExchangeRequest) *pb.ExchangeResponse {
	response := &pb.ExchangeResponse{}
	for i, read := range slices.Backward(request.Reads) {
		response.Reads = append(response.Reads, &pb.ExchangeResponse_ReadOutcome{Index: uint32(i),
			Result: &pb.ExchangeResponse_ReadOutcome_Response{Response: c.read(read)}})
	}
	if request.Retries == nil {
		return response
	}
	results, err := c.decide(requestIDOf(request), request.Commits...)
	if err == nil && len(results) == 0 {
		err = notRun
	}
	if err != nil {
		response.CommitsFailure = err.(fakeFailure).message()
	}
	for i, result := range slices.Backward(results) {
		outcome := &pb.ExchangeResponse_CommitOutcome{Index: uint32(i),
			Result: &pb.ExchangeResponse_CommitOutcome_Response{Response: &pb.CommitResponse{}}}
		if result != nil {
			outcome.Result = &pb.ExchangeResponse_CommitOutcome_Failure{Failure: result.(fakeFailure).message()}
		}
		response.Commits = append(response.Commits, outcome)
	}
	return response
}

func requestIDOf(request proto.Message) *pb.RequestId {
	if exchange, _ := request.(*pb.ExchangeRequest); exchange.GetFence() != nil {
		return exchange.GetFence()
	}
	return request.(interface{ GetRequestId() *pb.RequestId }).GetRequestId()
}

func (k *fakeCall) isFence() bool {
	commit, _ := k.request.(*pb.CommitRequest)
	exchange, _ := k.request.(*pb.ExchangeRequest)
	return exchange.GetFence() != nil || (commit != nil && len(commit.Mutations) == 0)
}
