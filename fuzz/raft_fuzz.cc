// SPDX-License-Identifier: Apache-2.0
//
// Feeds a leader with length-prefixed messages, which may depose it. Whatever decodes must not
// crash the node or move its commit index back.
#include "base/check.h"
#include "base/coding.h"
#include "raft/node_testing.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace firn;
  TestNode node({.id = {1}, .pre_vote = false}, {{1}, {1}, {.voters = {{1}, {2}, {3}}}}, {1});
  Raft& raft = *node.raft;
  raft.Campaign();
  node.Work();
  node.Step(BytesOf({.kind = RaftMessageKind::kVoteReply, .from = {2}, .term = {2}}));
  for (Decoder in({reinterpret_cast<const char*>(data), size}); !in.done();) {
    const std::string_view bytes = in.String();
    const LogIndex commit = raft.commit();
    if (const auto message = DecodeRaftMessage(bytes); message && message->from != raft.id()) {
      raft.Step(*message);
    } else {
      raft.Tick();
      raft.Propose(std::string(bytes));
      node.writes.empty() ? void(node.BeginWrite()) : node.FinishWrite();
    }
    FIRN_CHECK(commit <= raft.commit() && raft.commit() <= raft.log().LastIndex());
    for (const EntryKind kind : {EntryKind::kMembership, EntryKind::kJointMembership}) {
      if (const auto change = DecodeMembershipChange({.kind = kind, .data = bytes})) {
        FIRN_CHECK(DecodeMembershipChange({.kind = kind, .data = Encode(*change)}).value() ==
                   *change);
      }
    }
  }
  return 0;
}
