// SPDX-License-Identifier: Apache-2.0
// The payload of a Raft log entry: a group of client commands, applied in order and each atomically
// (docs/internals/format/raft-log.md, "group"). The leader decides everything nondeterministic,
// especially time, and records it in the group.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/elapsed_time.h"
#include "firn/result.h"

namespace firn {

// Client keys cannot start with this.
inline constexpr std::string_view kReservedPrefix = "\xff\xff\xff\xff";

// Identifies a client request, so that a retry is not applied twice. Session 0 disables
// deduplication.
struct RequestTag {
  std::uint64_t session = 0;   // See SessionIdOf.
  std::uint64_t sequence = 0;  // Counts the session's requests from 1. kOpenSession: its offset.

  friend bool operator==(const RequestTag&, const RequestTag&) = default;
};

// Returns the id of a session that was opened at this revision. Every new cluster repeats the same
// revisions, so each cluster adds a random offset of its own. Such ids lie above all ordinary
// revisions, and are still exact as doubles. Old entries have offset 0.
constexpr std::uint64_t SessionIdOf(std::uint64_t offset, std::uint64_t revision) {
  constexpr std::uint64_t kFirstId = std::uint64_t{1} << 52;
  return offset == 0 ? revision : kFirstId + (offset + revision) % kFirstId;
}

// The user who sent a command, and the etcd::StoreState::auth_revision at which it was authorized.
// The command is applied only at that revision. Empty while authentication is disabled.
struct Author {
  std::string_view user{};
  std::uint64_t auth_revision = 0;

  friend bool operator==(const Author&, const Author&) = default;
};

// A precondition for applying a command.
struct Condition {
  enum class Kind : std::uint8_t { kNone = 0, kAbsent = 1, kValue = 2, kRevision = 3 };

  Kind kind = Kind::kNone;
  std::string_view key{};
  std::string_view value{};    // kValue: the key has this value.
  std::uint64_t revision = 0;  // kRevision: the key was last written at this one.

  friend bool operator==(const Condition&, const Condition&) = default;
};

struct Command {
  enum class Kind : std::uint8_t {
    kWrite = 1,
    kOpenSession = 2,
    kCloseSession = 3,
    kEtcd = 4,
    kDeleteRange = 6,  // 5 marks an author.
    kCommit = 7,
    kKeyspace = 8,
    kHold = 9,         // The leader answers it without an entry.
    kCommitList = 11,  // 10 marks a session's offset.
  };

  Kind kind = Kind::kWrite;
  RequestTag tag{};
  Condition condition{};
  // kWrite: one or more puts and deletes (docs/internals/format/wal.md). kDeleteRange: one range
  // delete that ends at or before the reserved rows. kEtcd: an etcd command (etcd/command.h). The
  // later kinds: see database_commands.h.
  std::string_view operations{};
  Author author{};

  // What it counts against the limit of a queue.
  std::uint64_t queued_bytes() const {
    return operations.size() + condition.key.size() + condition.value.size() + 32;
  }
  friend bool operator==(const Command&, const Command&) = default;
};

// The result of applying a command.
struct Outcome {
  enum class Code : std::uint8_t {
    kApplied = 0,
    kConditionFailed = 1,  // Or a commit conflicted. Nothing was written.
    kUnknownSession = 2,   // Never opened, closed or expired: the client must open another.
    kForgotten = 3,        // So old that its result is no longer remembered.
    // Users or roles changed after the command was authorized. Nothing was written or recorded in
    // the session. Authorize it again against up-to-date state.
    kAuthChanged = 4,
    // These write nothing either, and a session remembers them.
    kNoKeyspace = 5,     // It does not exist, or has another number.
    kReservedKey = 6,    // The key starts with kKeyspaceMark, and there have been keyspaces.
    kKeysUnderMark = 7,  // Such keys exist, so the first keyspace cannot be created.
    kValueTooLarge = 8,  // After an append.
    kTooManyKeyspaces = 9,
    kClocksDisagree = 10,  // A lifetime could become much too long.
    kNotRun = 11,          // For a commit of a list: it was left out.
    kListed = 12,          // A commit list has run, and `details` has the outcomes of its commits.
    // A checked add has failed, so its commit has written nothing. `details` has the key.
    kNotAnInteger = 13,
    kSumOverflows = 14,
  };

  Code code = Code::kApplied;
  std::uint64_t revision = 0;  // Its last operation's revision, or the current one if it failed.
  std::string details{};       // See etcd/command.h, database_commands.h and commit_list.h.

  friend bool operator==(const Outcome&, const Outcome&) = default;
};

// The leader's wall clock when it proposed a group.
struct LeaderTime {
  std::chrono::microseconds time{0};  // As Stamp::time.
  bool has_stepped = false;           // The clock was set since this leader's previous group.

  friend bool operator==(const LeaderTime&, const LeaderTime&) = default;
};

// The cluster's time when a group was proposed (cluster_clock.h).
struct ClusterTime {
  std::chrono::milliseconds now{0};  // Keys expire by it.
  // It may be this much later, which is added to lifetimes. Only earlier releases set this.
  std::chrono::milliseconds uncertainty{0};
  std::chrono::milliseconds floor{0};  // The part of `now` that is confirmed.
  std::optional<TimeRecord> record{};  // The leader's, now and then. Requires kClusterLevel.

  // Smaller steps back are ignored, and the applied time stands still until they are made up.
  static constexpr std::chrono::seconds kIgnoredStep{2};
  bool TurnsBack(std::chrono::milliseconds applied) const {
    return now + uncertainty + kIgnoredStep < applied;
  }
  friend bool operator==(const ClusterTime&, const ClusterTime&) = default;
};

struct GroupHeader {
  std::uint64_t proposal = 0;    // Never reused, so the leader recognizes its own proposals.
  std::uint64_t elapsed_ms = 0;  // Leader time since its previous group; capped.
  // Lets commands write more rows than the entry's own revision range allows.
  bool is_wide = false;
  std::optional<LeaderTime> proposed_at{};  // Old entries lack it.
  // Requires `proposed_at`. Commits and keyspace commands need it.
  std::optional<ClusterTime> time{};
};

// The cluster level is the feature level that all members support. It is stored in a row (0 if
// absent), and never falls (docs/internals/format/replica-state.md, "Cluster level").
//
// The level of release 0.6.0. A member takes no command before it has applied this one (LevelGate),
// so no other code needs to ask for it.
inline constexpr std::uint64_t kBaseLevel = 9;
// The level of this release. Below it, a member writes and sends only what 0.6.0 applies alike.
inline constexpr std::uint64_t kClusterLevel = 10;
inline constexpr std::string_view kClusterLevelKey =
    "\xff\xff\xff\xff"
    "l";
// The row with the time at which the level reached kClusterLevel. Tokens that have no signed
// deadline count from then.
inline constexpr std::string_view kTokensSinceKey =
    "\xff\xff\xff\xff"
    "t";
// Returns the operation that sets the level, for a kWrite command.
std::string EncodeClusterLevel(std::uint64_t level);
// Decodes the row's value. Returns 0 if it is malformed.
std::uint64_t DecodeClusterLevel(std::string_view value);

// Returns an operation whose only purpose is the time of its entry, for a kWrite command.
std::string EncodeTimeMark();

// Limits the operations in a group, so that each gets its own revision.
inline constexpr std::uint64_t kGroupOperationsMax = 60'000;
inline constexpr std::uint64_t kElapsedMax = 1'000;  // Milliseconds.

class GroupBuilder {
 public:
  explicit GroupBuilder(const GroupHeader& header);

  // How much Add grows the group.
  static std::size_t BytesOf(const Command& command);
  void Reserve(std::size_t bytes) { bytes_.reserve(bytes); }
  void Add(const Command& command);
  void MakeWide();  // See GroupHeader::is_wide.
  std::size_t size() const { return bytes_.size(); }
  std::string Take() { return std::move(bytes_); }

 private:
  std::string bytes_;
  char wide_version_;
};

// Appends the commands of a group; their views point into `bytes`. kCorruption if the group is
// malformed, kUnsupported if a newer version wrote it.
Result<GroupHeader> DecodeGroup(std::string_view bytes, std::vector<Command>& commands);

}  // namespace firn
