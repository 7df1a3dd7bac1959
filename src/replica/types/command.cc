// SPDX-License-Identifier: Apache-2.0
#include "replica/types/command.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "etcd/command.h"
#include "replica/types/database_commands.h"
#include "replica/types/wide_commits.h"
#include "wal/operations.h"

namespace firn {
namespace {

// The wide form of each has the next number.
constexpr std::uint8_t kGroupVersion = 1;
constexpr std::uint8_t kTimedGroupVersion = 3;
constexpr std::uint8_t kClusterTimeGroupVersion = 5;
constexpr std::uint8_t kTimeRecordGroupVersion = 7;
constexpr std::uint8_t kGroupVersionMax = kTimeRecordGroupVersion + 1;
constexpr std::uint8_t kAuthorKind = 5;  // Prefixes a command; numbered like Command::Kind.
// A kOpenSession with an offset has a kind of its own, at which earlier releases stop. Otherwise
// they would give the session another id than the other members, and skip all its writes.
constexpr std::uint8_t kOffsetSessionKind = 10;
constexpr auto kKindMax = static_cast<std::uint8_t>(Command::Kind::kCommitList);

char StoredKindOf(const Command& command) {
  const bool has_offset = command.kind == Command::Kind::kOpenSession && command.tag.sequence != 0;
  return static_cast<char>(has_offset ? kOffsetSessionKind
                                      : static_cast<std::uint8_t>(command.kind));
}

char GroupVersionOf(const GroupHeader& header, bool is_wide) {
  const std::uint8_t narrow = header.time && header.time->record ? kTimeRecordGroupVersion
                              : header.time                      ? kClusterTimeGroupVersion
                              : header.proposed_at               ? kTimedGroupVersion
                                                                 : kGroupVersion;
  return static_cast<char>(narrow + (is_wide ? 1 : 0));
}

// The limit keeps sums of times from overflowing.
std::chrono::milliseconds TakeMilliseconds(Decoder& in) {
  return std::chrono::milliseconds(std::min(in.Varint(), std::uint64_t{1} << 60));
}

Error Corrupt(std::string_view what) {
  return {ErrorCode::kCorruption, std::string("group: ").append(what)};
}

void PutCondition(std::string& out, const Condition& condition) {
  out.push_back(static_cast<char>(condition.kind));
  if (condition.kind == Condition::Kind::kNone) {
    return;
  }
  PutString(out, condition.key);
  if (condition.kind == Condition::Kind::kValue) {
    PutString(out, condition.value);
  } else if (condition.kind == Condition::Kind::kRevision) {
    PutVarint(out, condition.revision);
  }
}

std::size_t StringBytes(std::string_view bytes) { return VarintBytes(bytes.size()) + bytes.size(); }

std::size_t ConditionBytes(const Condition& condition) {
  using enum Condition::Kind;
  return 1 + (condition.kind != kNone ? StringBytes(condition.key) : 0) +
         (condition.kind == kValue ? StringBytes(condition.value) : 0) +
         (condition.kind == kRevision ? VarintBytes(condition.revision) : 0);
}

bool HasOperations(const Command& command) {
  return command.kind != Command::Kind::kOpenSession &&
         command.kind != Command::Kind::kCloseSession;
}

Result<Condition> DecodeCondition(Decoder& in) {
  Condition condition;
  const auto kind = in.Little<std::uint8_t>();
  condition.kind = static_cast<Condition::Kind>(kind);
  switch (condition.kind) {
    case Condition::Kind::kNone: return condition;
    case Condition::Kind::kAbsent: condition.key = in.String(); return condition;
    case Condition::Kind::kValue:
      condition.key = in.String();
      condition.value = in.String();
      return condition;
    case Condition::Kind::kRevision:
      condition.key = in.String();
      condition.revision = in.Varint();
      return condition;
  }
  return Error{ErrorCode::kUnsupported,
               "group: condition " + std::to_string(kind) + " needs a newer version"};
}

// A range that reached the reserved rows would delete sessions, users and etcd's keys.
Result<void> CheckRangeDelete(std::string_view operations) {
  if (operations.empty()) {
    return Corrupt("a range delete without a range");
  }
  FIRN_TRY_ASSIGN(const BatchOperation range, DecodeOperation(operations));
  if (range.kind != Kind::kRangeDelete || !operations.empty()) {
    return Corrupt("a range delete with other operations");
  }
  if (range.reaches_end || range.value < range.key || range.value > kReservedPrefix) {
    return Corrupt("a range delete that is reversed or reaches the reserved rows");
  }
  return {};
}

Result<void> DecodeCommand(Decoder& in, Command& command) {
  auto kind = in.Little<std::uint8_t>();
  if (kind == kAuthorKind) {
    command.author.user = in.String();
    command.author.auth_revision = in.Varint();
    if (in.ok() && command.author == Author{}) {
      return Corrupt("empty author");
    }
    kind = in.Little<std::uint8_t>();
  }
  if (kind == 0 || kind == kAuthorKind || kind > kKindMax) {
    return in.ok() ? Error{ErrorCode::kUnsupported,
                           "group: command " + std::to_string(kind) + " needs a newer version"}
                   : Corrupt("truncated command");
  }
  command.kind =
      kind == kOffsetSessionKind ? Command::Kind::kOpenSession : static_cast<Command::Kind>(kind);
  command.tag.session = in.Varint();
  command.tag.sequence = in.Varint();
  if (in.ok() && StoredKindOf(command) != static_cast<char>(kind)) {
    return Corrupt("a session's offset does not match its kind");
  }
  if (command.kind == Command::Kind::kEtcd) {
    command.operations = in.String();
    FIRN_TRY(etcd::DecodeRequest(command.operations));
  }
  if (command.kind == Command::Kind::kDeleteRange) {
    command.operations = in.String();
    FIRN_TRY(CheckRangeDelete(command.operations));
  }
  if (IsDatabaseCommand(command)) {
    command.operations = in.String();
    FIRN_TRY(CheckDatabaseCommand(command));
  }
  if (command.kind == Command::Kind::kWrite) {
    FIRN_TRY_ASSIGN(command.condition, DecodeCondition(in));
    command.operations = in.String();
    if (in.ok() && command.operations.empty()) {
      return Corrupt("a write without operations");
    }
    FIRN_TRY(
        VisitOperations(command.operations, [](const BatchOperation& operation) -> Result<void> {
          return operation.kind == Kind::kRangeDelete ? Corrupt("a write with a range delete")
                                                      : Result<void>();
        }));
  }
  return in.ok() ? Result<void>() : Corrupt("truncated command");
}

}  // namespace

std::string EncodeClusterLevel(std::uint64_t level) {
  std::string value;
  PutVarint(value, level);
  std::string operations;
  EncodePut(operations, kClusterLevelKey, value);
  return operations;
}

std::uint64_t DecodeClusterLevel(std::string_view value) {
  Decoder in(value);
  const std::uint64_t level = in.Varint();
  return in.ok() ? level : 0;
}

std::string EncodeTimeMark() {
  std::string operations;
  EncodePut(operations, std::string(kReservedPrefix) + "w", {});
  return operations;
}

GroupBuilder::GroupBuilder(const GroupHeader& header)
    : wide_version_(GroupVersionOf(header, true)) {
  bytes_.push_back(GroupVersionOf(header, header.is_wide));
  PutLittle(bytes_, header.proposal);
  PutVarint(bytes_, header.elapsed_ms);
  if (const std::optional<LeaderTime>& at = header.proposed_at) {
    PutVarint(bytes_,
              static_cast<std::uint64_t>(at->time.count()) << 1 | (at->has_stepped ? 1 : 0));
  }
  if (const std::optional<ClusterTime>& time = header.time) {
    FIRN_CHECK(header.proposed_at && time->floor <= time->now);
    for (const auto field : {time->now, time->uncertainty, time->now - time->floor}) {
      PutVarint(bytes_, static_cast<std::uint64_t>(field.count()));
    }
    if (time->record) {
      PutString(bytes_, Encode(*time->record));
    }
  }
}

void GroupBuilder::MakeWide() { bytes_.front() = wide_version_; }

std::size_t GroupBuilder::BytesOf(const Command& command) {
  std::size_t bytes = 1 + VarintBytes(command.tag.session) + VarintBytes(command.tag.sequence);
  if (command.author != Author{}) {
    bytes += 1 + StringBytes(command.author.user) + VarintBytes(command.author.auth_revision);
  }
  if (command.kind == Command::Kind::kWrite) {
    bytes += ConditionBytes(command.condition);
  }
  return bytes + (HasOperations(command) ? StringBytes(command.operations) : 0);
}

void GroupBuilder::Add(const Command& command) {
  if (command.author != Author{}) {
    bytes_.push_back(static_cast<char>(kAuthorKind));
    PutString(bytes_, command.author.user);
    PutVarint(bytes_, command.author.auth_revision);
  }
  bytes_.push_back(StoredKindOf(command));
  PutVarint(bytes_, command.tag.session);
  PutVarint(bytes_, command.tag.sequence);
  if (command.kind == Command::Kind::kWrite) {
    PutCondition(bytes_, command.condition);
  }
  if (HasOperations(command)) {
    PutString(bytes_, command.operations);
  }
}

Result<GroupHeader> DecodeGroup(std::string_view bytes, std::vector<Command>& commands) {
  Decoder in(bytes);
  const auto version = in.Little<std::uint8_t>();
  GroupHeader header;
  header.proposal = in.Little<std::uint64_t>();
  header.elapsed_ms = in.Varint();
  if (version >= kTimedGroupVersion && version <= kGroupVersionMax) {
    const std::uint64_t time = in.Varint();
    header.proposed_at = {.time = std::chrono::microseconds(time >> 1),
                          .has_stepped = (time & 1) != 0};
  }
  if (version >= kClusterTimeGroupVersion && version <= kGroupVersionMax) {
    header.time = {.now = TakeMilliseconds(in), .uncertainty = TakeMilliseconds(in)};
    header.time->floor = header.time->now - TakeMilliseconds(in);
  }
  if (version >= kTimeRecordGroupVersion && version <= kGroupVersionMax) {
    header.time->record = DecodeTimeRecord(in.String());
    if (in.ok() && !header.time->record) {
      return Corrupt("invalid record of the time");
    }
  }
  if (!in.ok()) {
    return Corrupt("truncated header");
  }
  header.is_wide = IsWideGroup(bytes);
  if (version < kGroupVersion || version > kGroupVersionMax) {
    return Error{ErrorCode::kUnsupported, "group: version " + std::to_string(version) +
                                              ", this program reads version " +
                                              std::to_string(kGroupVersionMax)};
  }
  if (in.done()) {
    return Corrupt("no commands");
  }
  while (!in.done()) {
    Command command;
    FIRN_TRY(DecodeCommand(in, command));
    commands.push_back(command);
  }
  return header;
}

}  // namespace firn
