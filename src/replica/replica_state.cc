// SPDX-License-Identifier: Apache-2.0
//
// The layout is in docs/format/replica-state.md. A field more, or a field less, is a new version.
// The second has fields for etcd's API, and is written only where that was used, so that earlier
// releases read the state of a cluster that never did. The third adds the revision floor, and is
// written only while there is one. The fourth is written only during a joint membership change.
#include "base/check.h"
#include "base/coding.h"
#include "replica/state_machine.h"

namespace firn {
namespace {

constexpr std::uint8_t kStateVersion = 1;
constexpr std::uint8_t kStateVersionWithEtcd = 2;
constexpr std::uint8_t kStateVersionWithFloor = 3;
constexpr std::uint8_t kStateVersionJoint = 4;

void PutIds(std::string& out, const std::vector<NodeId>& ids) {
  PutVarint(out, ids.size());
  for (const NodeId id : ids) {
    PutVarint(out, id.value);
  }
}

std::vector<NodeId> TakeIds(Decoder& in) {
  std::vector<NodeId> ids;
  for (std::uint64_t count = in.Varint(); count > 0 && in.ok(); --count) {
    ids.push_back({in.Varint()});
  }
  return ids;
}

Member TakeMember(Decoder& in) {
  Member member;
  member.directory = in.String();
  member.peer_address = in.String();
  member.client_address = in.String();
  return member;
}

}  // namespace

std::string Encode(const Member& member) {
  std::string out;
  PutString(out, member.directory);
  PutString(out, member.peer_address);
  PutString(out, member.client_address);
  return out;
}

Result<Member> DecodeMember(std::string_view bytes) {
  Decoder in(bytes);
  Member member = TakeMember(in);
  if (!in.ok() || !in.done()) {
    return Error{ErrorCode::kCorruption, "no member in " + std::to_string(bytes.size()) + " bytes"};
  }
  return member;
}

std::string Encode(const ReplicaState& state) {
  const bool is_joint = state.membership.is_joint();
  const bool has_floor = is_joint || state.revision_floor != 0;
  const bool has_etcd = has_floor || state.etcd != etcd::StoreState{};
  std::string out;
  out.push_back(static_cast<char>(is_joint    ? kStateVersionJoint
                                  : has_floor ? kStateVersionWithFloor
                                  : has_etcd  ? kStateVersionWithEtcd
                                              : kStateVersion));
  PutVarint(out, state.index.value);
  PutVarint(out, state.term.value);
  PutIds(out, state.membership.voters);
  PutIds(out, state.membership.learners);
  PutVarint(out, state.members.size());
  for (const auto& [id, member] : state.members) {
    PutVarint(out, id.value);
    out += Encode(member);
  }
  PutVarint(out, state.largest_node.value);
  PutVarint(out, state.clock_ms);
  PutLittle(out, state.checksum);
  PutVarint(out, state.min_log_segment.value);
  if (has_etcd) {
    PutVarint(out, state.etcd.revision);
    PutVarint(out, state.etcd.sequence);
    PutVarint(out, static_cast<std::uint64_t>(state.etcd.compacted + 1));
    PutVarint(out, state.etcd.compacted_sequence);
    out.push_back(state.etcd.auth_enabled ? '\1' : '\0');
    PutVarint(out, state.etcd.auth_revision);
  }
  if (has_floor) {
    PutVarint(out, state.revision_floor);
  }
  if (is_joint) {
    PutIds(out, state.membership.outgoing_voters);
    PutIds(out, state.membership.next_learners);
    out.push_back(state.membership.leaves_automatically ? '\1' : '\0');
  }
  return out;
}

Result<ReplicaState> DecodeReplicaState(std::string_view bytes) {
  Decoder in(bytes);
  const auto version = in.Little<std::uint8_t>();
  if (in.ok() && (version < kStateVersion || version > kStateVersionJoint)) {
    return Error{ErrorCode::kUnsupported, "replica state: version " + std::to_string(version) +
                                              ", this program reads version " +
                                              std::to_string(kStateVersionJoint)};
  }
  ReplicaState state;
  state.index = {in.Varint()};
  state.term = {in.Varint()};
  state.membership.voters = TakeIds(in);
  state.membership.learners = TakeIds(in);
  for (std::uint64_t count = in.Varint(); count > 0 && in.ok(); --count) {
    const NodeId id{in.Varint()};
    state.members[id] = TakeMember(in);
  }
  state.largest_node = {in.Varint()};
  state.clock_ms = in.Varint();
  state.checksum = in.Little<std::uint64_t>();
  state.min_log_segment = {in.Varint()};
  if (version >= kStateVersionWithEtcd) {
    state.etcd.revision = in.Varint();
    state.etcd.sequence = in.Varint();
    state.etcd.compacted = static_cast<std::int64_t>(in.Varint()) - 1;
    state.etcd.compacted_sequence = in.Varint();
    state.etcd.auth_enabled = in.Little<std::uint8_t>() != 0;
    state.etcd.auth_revision = in.Varint();
  }
  if (version >= kStateVersionWithFloor) {
    state.revision_floor = in.Varint();
  }
  if (version >= kStateVersionJoint) {
    state.membership.outgoing_voters = TakeIds(in);
    state.membership.next_learners = TakeIds(in);
    state.membership.leaves_automatically = in.Little<std::uint8_t>() != 0;
  }
  if (!in.ok() || !in.done()) {
    return Error{ErrorCode::kCorruption, "replica state: does not end where it should"};
  }
  return state;
}

}  // namespace firn
