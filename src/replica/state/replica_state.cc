// SPDX-License-Identifier: Apache-2.0
//
// The layout is in docs/internals/format/replica-state.md. Adding or removing a field needs a new
// version. All are read. Version 7 is written until there is a record of the time, and then 8.

#include "replica/state/replica_state.h"

#include <algorithm>

#include "base/coding.h"
#include "db/version/live_snapshots.h"

namespace firn {

namespace {

constexpr std::uint8_t kStateVersion = 1;
constexpr std::uint8_t kStateVersionWithEtcd = 2;
constexpr std::uint8_t kStateVersionWithFloor = 3;
constexpr std::uint8_t kStateVersionJoint = 4;
constexpr std::uint8_t kStateVersionWithUrls = 5;
constexpr std::uint8_t kStateVersionWithStamp = 6;
constexpr std::uint8_t kStateVersionWithTime = 7;
constexpr std::uint8_t kStateVersionWithTimeRecord = 8;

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

}  // namespace

std::string Encode(const ReplicaState& state) {
  constexpr std::size_t kTypicalPartBytes = 112;  // For a member, and for the other fields.
  std::string out;
  out.reserve((state.members.size() + 1) * kTypicalPartBytes);
  out.push_back(
      static_cast<char>(state.time_record ? kStateVersionWithTimeRecord : kStateVersionWithTime));
  PutVarint(out, state.index.value);
  PutVarint(out, state.term.value);
  PutIds(out, state.membership.voters);
  PutIds(out, state.membership.learners);
  PutVarint(out, state.members.size());
  for (const auto& [id, member] : state.members) {
    PutVarint(out, id.value);
    PutMember(out, member, /*with_urls=*/true);
  }
  PutVarint(out, state.largest_node.value);
  PutVarint(out, state.clock_ms);
  PutLittle(out, state.checksum);
  PutVarint(out, state.min_log_segment.value);
  PutVarint(out, state.etcd.revision);
  PutVarint(out, state.etcd.sequence);
  PutVarint(out, static_cast<std::uint64_t>(state.etcd.compacted) + 1);
  PutVarint(out, state.etcd.compacted_sequence);
  out.push_back(state.etcd.auth_enabled ? '\1' : '\0');
  PutVarint(out, state.etcd.auth_revision);
  PutVarint(out, state.revision_floor);
  PutIds(out, state.membership.outgoing_voters);
  PutIds(out, state.membership.next_learners);
  out.push_back(state.membership.leaves_automatically ? '\1' : '\0');
  PutVarint(out, state.stamp.era);
  PutVarint(out, static_cast<std::uint64_t>(state.stamp.time.count()));
  PutVarint(out, static_cast<std::uint64_t>(state.time.count()));
  PutVarint(out, static_cast<std::uint64_t>(state.time_floor.count()));
  if (state.time_record) {
    PutString(out, Encode(*state.time_record));
  }
  return out;
}

Result<ReplicaState> DecodeReplicaState(std::string_view bytes) {
  Decoder in(bytes);
  const auto version = in.Little<std::uint8_t>();
  if (in.ok() && (version < kStateVersion || version > kStateVersionWithTimeRecord)) {
    return Error{ErrorCode::kUnsupported, "replica state: version " + std::to_string(version) +
                                              ", this program reads version " +
                                              std::to_string(kStateVersionWithTimeRecord)};
  }
  ReplicaState state;
  state.index = {in.Varint()};
  state.term = {in.Varint()};
  state.membership.voters = TakeIds(in);
  state.membership.learners = TakeIds(in);
  for (std::uint64_t count = in.Varint(); count > 0 && in.ok(); --count) {
    const NodeId id{in.Varint()};
    state.members[id] = TakeMember(in);
    if (version >= kStateVersionWithUrls) {
      TakeUrls(in, state.members[id]);
    }
  }
  state.largest_node = {in.Varint()};
  state.clock_ms = in.Varint();
  state.checksum = in.Little<std::uint64_t>();
  state.min_log_segment = {in.Varint()};
  if (version >= kStateVersionWithEtcd) {
    state.etcd.revision = in.Varint();
    state.etcd.sequence = in.Varint();
    state.etcd.compacted = static_cast<std::int64_t>(in.Varint() - 1);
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
  if (version >= kStateVersionWithStamp) {
    state.stamp = {.era = in.Varint(), .time = StampTime(in.Varint())};
  }
  if (version >= kStateVersionWithTime) {
    state.time = UnixTime(in.Varint());
    state.time_floor = UnixTime(in.Varint());
  }
  if (version >= kStateVersionWithTimeRecord) {
    state.time_record = DecodeTimeRecord(in.String());
    if (!state.time_record) {
      return Error{ErrorCode::kCorruption, "replica state: invalid record of the time"};
    }
  }
  if (!in.ok() || !in.done()) {
    return Error{ErrorCode::kCorruption, "replica state: truncated or has trailing bytes"};
  }
  if (!state.membership.is_joint() &&
      (!state.membership.next_learners.empty() || state.membership.leaves_automatically)) {
    return Error{ErrorCode::kCorruption, "replica state: a joint change has no outgoing voters"};
  }
  return state;
}

Retention RetentionOf(const ReplicaState& state) {
  Retention retention;
  if (state.etcd != etcd::StoreState{}) {
    const auto compacted =
        static_cast<std::uint64_t>(std::max<std::int64_t>(state.etcd.compacted, 0));
    retention = {.prefix = std::string(etcd::kRowPrefix),
                 .since = {state.etcd.compacted_sequence},
                 .forgotten_from = etcd::HistoryRowName(0),
                 .forgotten_to = etcd::HistoryRowName(compacted)};
  }
  retention.time = state.time;
  retention.time_floor = state.time_floor;
  return retention;
}

std::uint64_t FirstRevisionAfter(const ReplicaState& state) {
  return std::max(state.index.Next().value << kOrdinalBits, state.revision_floor);
}

}  // namespace firn
