// SPDX-License-Identifier: Apache-2.0
//
// Drives go.etcd.io/raft/v3 with the commands of random_cluster.cc and prints one line for each.
package main

import (
	"bufio"
	"encoding/hex"
	"fmt"
	"io"
	"log"
	"maps"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/protobuf/proto"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func bit(value bool) int {
	if value {
		return 1
	}
	return 0
}

type node struct {
	*raft.MemoryStorage
	config  raft.Config
	raw     *raft.RawNode
	machine *pb.SnapshotMetadata // What is applied.
	hard    *pb.HardState        // What is durable.
	open    []*pb.Message        // Storage appends since the last "begin".
	writes  [][]*pb.Message
	outputs []string
}

func (n *node) Snapshot() (*pb.Snapshot, error) {
	return &pb.Snapshot{Metadata: proto.CloneOf(n.machine)}, nil
}

func create(id uint64, number func(int) uint64) *node {
	n := &node{MemoryStorage: raft.NewMemoryStorage(), hard: &pb.HardState{Term: new(uint64(1))}}
	n.config = raft.Config{
		ID: id, Storage: n, HeartbeatTick: 1, ElectionTick: int(number(1)),
		PreVote: number(2) == 1, CheckQuorum: number(3) == 1, MaxSizePerMsg: number(4),
		MaxInflightMsgs: int(number(5)), MaxInflightBytes: number(6),
		MaxCommittedSizePerReady: math.MaxInt64, AsyncStorageWrites: true,
		DisableProposalForwarding: true,
		Logger:                    &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)},
	}
	start := uint64(bit(id <= number(0)))
	if start == 1 {
		voters := &pb.ConfState{Voters: []uint64{1, 2, 3, 4, 5}[:number(0)]}
		check(n.ApplySnapshot(&pb.Snapshot{
			Metadata: &pb.SnapshotMetadata{Index: new(start), Term: new(start), ConfState: voters}}))
	}
	n.restart(start)
	return n
}

func (n *node) restart(commit uint64) {
	n.open, n.writes = nil, nil
	n.machine = must(n.MemoryStorage.Snapshot()).GetMetadata()
	n.config.Applied = n.machine.GetIndex()
	check(n.SetHardState(&pb.HardState{Term: n.hard.Term, Vote: n.hard.Vote, Commit: &commit}))
	n.raw = must(raft.NewRawNode(&n.config))
}

func (n *node) deliver(m *pb.Message) {
	if m.GetTo() == n.config.ID {
		n.raw.Step(m)
	} else {
		n.outputs = append(n.outputs, describeMessage(m))
	}
}

// Firn holds vote requests until the write, and sends replies that promise nothing at once.
func (n *node) route(m *pb.Message) {
	switch m.GetType() {
	case pb.MsgStorageApply: // The schedule says when to apply.
	case pb.MsgVote:
		n.open = append(n.open, &pb.Message{Responses: []*pb.Message{m}})
	case pb.MsgStorageAppend:
		var held []*pb.Message
		for _, reply := range m.Responses {
			kind := reply.GetType()
			if kind == pb.MsgPreVoteResp || kind == pb.MsgAppResp && reply.GetReject() {
				n.deliver(reply)
			} else {
				held = append(held, reply)
			}
		}
		m.Responses = held
		n.open = append(n.open, m)
	default:
		n.deliver(m)
	}
}

func (n *node) finishWrite() {
	var replies []*pb.Message
	for _, m := range n.writes[0] {
		if m.GetTerm() != 0 {
			n.hard = &pb.HardState{Term: new(m.GetTerm()), Vote: new(m.GetVote())}
		}
		if m.Snapshot != nil {
			check(n.ApplySnapshot(m.Snapshot))
			n.machine = m.Snapshot.Metadata
		}
		check(n.Append(m.Entries))
		replies = append(replies, m.Responses...)
	}
	n.writes = n.writes[1:]
	for _, reply := range replies {
		n.deliver(reply)
	}
}

func (n *node) apply() {
	next := n.machine.GetIndex() + 1
	entry := must(n.Entries(next, next+1, math.MaxUint64))[0]
	n.machine = &pb.SnapshotMetadata{Index: &next, Term: entry.Term, ConfState: n.machine.ConfState}
	if entry.GetType() == pb.EntryConfChange {
		change := &pb.ConfChange{}
		check(proto.Unmarshal(entry.Data, change))
		n.machine.ConfState = n.raw.ApplyConfChange(change)
	} else if entry.GetType() == pb.EntryConfChangeV2 {
		change := &pb.ConfChangeV2{}
		check(proto.Unmarshal(entry.Data, change))
		n.machine.ConfState = n.raw.ApplyConfChange(change)
	}
	n.reportApplied()
}

func (n *node) reportApplied() {
	check(n.raw.Step(&pb.Message{Type: pb.MsgStorageApplyResp.Enum(), From: new(raft.LocalApplyThread),
		Entries: []*pb.Entry{{Index: n.machine.Index}}}))
}

func (n *node) tick(isElectionDue bool) {
	before := n.raw.BasicStatus()
	if before.RaftState != raft.StateLeader {
		n.raw.TickQuiesced()
		if isElectionDue {
			n.raw.Campaign()
		}
		return
	}
	n.raw.Tick()
	// After a failed transfer Firn leaves a joint membership at once, etcd with its next entry.
	if before.LeadTransferee != n.raw.BasicStatus().LeadTransferee {
		n.reportApplied()
	}
}

func (n *node) run(verb string, arguments []string, number func(int) uint64) {
	bytes := func(at int) []byte { return must(hex.DecodeString(arguments[at][1:])) }
	switch verb {
	case "create", "drop":
	case "step":
		m := &pb.Message{}
		check(proto.Unmarshal(bytes(0), m))
		n.raw.Step(m)
	case "tick":
		n.tick(number(0) == 1)
	case "propose":
		n.raw.Propose([]byte(arguments[0]))
	case "change":
		n.raw.Step(&pb.Message{Type: pb.MsgProp.Enum(),
			Entries: []*pb.Entry{{Type: pb.EntryType(number(0)).Enum(), Data: bytes(1)}}})
	case "read":
		n.raw.ReadIndex([]byte(arguments[0]))
	case "campaign":
		n.raw.Campaign()
	case "forget":
		n.raw.ForgetLeader()
	case "transfer":
		n.raw.TransferLeader(number(0))
	case "unreachable":
		n.raw.ReportUnreachable(number(0))
	case "installed":
		n.raw.ReportSnapshot(number(0),
			[]raft.SnapshotStatus{raft.SnapshotFailure, raft.SnapshotFinish}[number(1)])
	case "begin":
		n.writes, n.open = append(n.writes, n.open), nil
	case "finish":
		n.finishWrite()
	case "apply":
		n.apply()
	case "compact":
		must(n.CreateSnapshot(n.machine.GetIndex(), n.machine.ConfState, nil))
		check(n.Compact(n.machine.GetIndex()))
	case "restart":
		n.restart(number(0))
	default:
		panic("unknown command " + verb)
	}
	for n.raw.HasReady() {
		ready := n.raw.Ready()
		for _, read := range ready.ReadStates {
			n.outputs = append(n.outputs, fmt.Sprintf(" | read %s at %d", read.RequestCtx, read.Index))
		}
		for _, m := range ready.Messages {
			n.route(m)
		}
	}
}

func describeMembership(c *pb.ConfState) string {
	return fmt.Sprintf("%v%v%v%v", c.Voters, c.VotersOutgoing, c.Learners, c.LearnersNext)
}

func describeMessage(m *pb.Message) string {
	text := fmt.Sprintf(" | to %d kind %d term %d at %d/%d commit %d reject %d/%d x%x", m.GetTo(),
		m.GetType(), m.GetTerm(), m.GetLogTerm(), m.GetIndex(), m.GetCommit(), bit(m.GetReject()),
		m.GetRejectHint(), m.Context)
	for _, e := range m.Entries {
		text += fmt.Sprintf(" %d/%d:%dx%x", e.GetTerm(), e.GetIndex(), e.GetType(), e.Data)
	}
	if s := m.GetSnapshot().GetMetadata(); m.GetType() == pb.MsgSnap {
		text += fmt.Sprintf(" %d/%d%s", s.GetTerm(), s.GetIndex(), describeMembership(s.ConfState))
	}
	return text
}

func (n *node) describe() string {
	s, last := n.raw.Status(), must(n.LastIndex())
	members := tracker.ProgressTracker{Config: s.Config}
	text := fmt.Sprintf("role %d term %d vote %d leader %d commit %d applied %d stored %d/%d transferee %d %s",
		s.RaftState, s.GetTerm(), s.GetVote(), s.Lead, s.GetCommit(), s.Applied, must(n.Term(last)),
		last, s.LeadTransferee, describeMembership(members.ConfState()))
	delete(s.Progress, s.ID)
	for _, id := range slices.Sorted(maps.Keys(s.Progress)) {
		p := s.Progress[id]
		if p.State == tracker.StateSnapshot {
			p.Next = p.PendingSnapshot
		}
		text += fmt.Sprintf(" %d:(%d %d %d %d %d%d)", id, p.State, p.Match, p.Next,
			p.Inflights.Count(), bit(p.IsPaused()), bit(p.RecentActive))
	}
	slices.Sort(n.outputs)
	text += strings.Join(n.outputs, "")
	n.outputs = nil
	return text
}

func main() {
	out := bufio.NewWriter(os.Stdout)
	defer out.Flush()
	nodes := map[uint64]*node{}
	for line := range strings.Lines(string(must(io.ReadAll(os.Stdin)))) {
		words := strings.Fields(line)
		id, verb, arguments := must(strconv.ParseUint(words[0], 10, 64)), words[1], words[2:]
		number := func(at int) uint64 { return must(strconv.ParseUint(arguments[at], 10, 64)) }
		if verb == "create" {
			nodes[id] = create(id, number)
		}
		nodes[id].run(verb, arguments, number)
		fmt.Fprintln(out, nodes[id].describe())
	}
}
