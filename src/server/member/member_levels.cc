// SPDX-License-Identifier: Apache-2.0
#include "server/member/member_levels.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "base/coding.h"
#include "cluster/member/status_queries.h"
#include "db/engine.h"
#include "net/log.h"
#include "wal/operations.h"

namespace firn::server {

namespace {

using LevelsByMember = std::map<NodeId, std::uint64_t>;

constexpr std::string_view kMemberLevelsKey =
    "\xff\xff\xff\xff"
    "m";
constexpr std::chrono::nanoseconds kRecordDelayMin = std::chrono::milliseconds(50);
constexpr std::chrono::nanoseconds kRecordDelayMax = std::chrono::minutes(1);

std::string EncodeLevelsPut(const LevelsByMember& levels) {
  std::string row;
  for (const auto& [member, level] : levels) {
    PutVarint(row, member.value);
    PutVarint(row, level);
  }
  std::string operations;
  EncodePut(operations, kMemberLevelsKey, row);
  return operations;
}

// A malformed row records nothing.
LevelsByMember DecodeLevels(std::string_view row) {
  LevelsByMember levels;
  Decoder in(row);
  while (in.ok() && !in.done()) {
    const NodeId member{in.Varint()};
    levels[member] = in.Varint();
  }
  return in.ok() ? levels : LevelsByMember();
}

// "1:6,2:6,3:4"
std::string DescribeLevels(const LevelsByMember& levels) {
  std::string text;
  for (const auto& [member, level] : levels) {
    text += (text.empty() ? "" : ",") + std::to_string(member.value) + ":" + std::to_string(level);
  }
  return text;
}

// If the only member with the newest release is rolled back, no node may be left that would correct
// its record. So a level is recorded only while two members have it.
void CapAtSecondHighest(LevelsByMember& levels) {
  std::vector<std::uint64_t> sorted{0, 0};
  for (const auto& [member, level] : levels) {
    sorted.push_back(level);
  }
  std::ranges::sort(sorted, std::greater());
  for (auto& [member, level] : levels) {
    level = std::min(level, sorted[1]);
  }
}

}  // namespace

MemberLevels::Connections MemberLevels::ConnectionsOfMembers(const ReplicaStatus& status) const {
  Connections connections = setup_.connections();
  std::erase_if(connections, [&status](const auto& connection) {
    return cluster::FindMember(status, connection.first) == nullptr;
  });
  return connections;
}

void MemberLevels::MaybeRecordInBackground() {
  const ReplicaStatus status = setup_.blocking.replica.Status();
  if (status.raft.leader == NodeId{} || status.is_catching_up) {
    return;
  }
  const Connections connections = ConnectionsOfMembers(status);
  {
    const MutexLock lock(mutex_);
    const bool is_retry = std::ranges::includes(attempted_, connections);
    if (is_busy_ || std::ranges::includes(recorded_, connections) ||
        (is_retry && setup_.clock.Now() < retry_at_)) {
      return;
    }
    is_busy_ = true;
    attempted_ = connections;
    retry_delay_ = is_retry ? std::min(2 * retry_delay_, kRecordDelayMax) : kRecordDelayMin;
  }
  setup_.workers.Submit([this] {
    std::optional<Connections> answered = AskAndRecord();
    const MutexLock lock(mutex_);
    is_busy_ = false;
    retry_at_ = setup_.clock.Now() + retry_delay_;
    if (answered) {
      recorded_ = *std::move(answered);
    }
  });
}

// The row is read first and is the write's condition, so an answer never replaces a newer one.
std::optional<MemberLevels::Connections> MemberLevels::AskAndRecord() const {
  const Replica& replica = setup_.blocking.replica;
  if (setup_.blocking.CatchUp() != CommandStatus::kDone) {
    return std::nullopt;
  }
  const auto row = replica.engine()->Get(kMemberLevelsKey, {});
  if (!row) {
    return std::nullopt;
  }
  const std::string stored = row->value.value_or("");
  const LevelsByMember before = DecodeLevels(stored);
  const ReplicaStatus status = replica.Status();
  Connections answered = ConnectionsOfMembers(status);
  LevelsByMember levels;
  for (const MemberStatus& member : status.members) {
    std::uint64_t& level = levels[member.id];
    level = before.contains(member.id) ? before.at(member.id) : 0;
    if (member.id == replica.identity().node) {
      level = kClusterLevel;
    } else if (answered.contains(member.id)) {
      if (const Result<std::uint64_t> reported = setup_.ask(member)) {
        level = *reported;
      } else {
        answered.erase(member.id);
      }
    }
  }
  CapAtSecondHighest(levels);
  std::erase_if(levels, [](const auto& each) { return each.second == 0; });
  if (levels == before) {
    return answered;
  }
  const CommandReply reply = setup_.blocking.Write(
      EncodeLevelsPut(levels),
      {.kind = row->value ? Condition::Kind::kValue : Condition::Kind::kAbsent,
       .key = kMemberLevelsKey,
       .value = stored});
  if (reply.status != CommandStatus::kDone || reply.outcome.code != Outcome::Code::kApplied) {
    return std::nullopt;
  }
  net::Log(net::LogLevel::kInfo, "recorded the members' levels",
           {{"levels", DescribeLevels(levels)}});
  return answered;
}

std::uint64_t MemberLevels::RecordedLevelOf(NodeId member) const {
  if (const Connections connections = setup_.connections(); connections.contains(member)) {
    const MutexLock lock(mutex_);
    if (!recorded_.contains(member) || recorded_.at(member) != connections.at(member)) {
      return 0;
    }
  }
  const auto row = setup_.blocking.replica.engine()->Get(kMemberLevelsKey, {});
  return row ? DecodeLevels(row->value.value_or(""))[member] : 0;
}

}  // namespace firn::server
