// SPDX-License-Identifier: Apache-2.0
//
// The nouns of Raft (Ongaro and Ousterhout 2014, figure 2).
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/node_id.h"
#include "base/strong_id.h"

namespace firn {

using Term = StrongId<struct TermTag>;          // 0 is before the first.
using LogIndex = StrongId<struct LogIndexTag>;  // The first entry that is ever written has index 2.

constexpr LogIndex Previous(LogIndex index) { return {index.value - 1}; }

// Identifies an entry. The log whose last position is greater is the more up to date (§3.6.1).
struct LogPosition {
  Term term{};
  LogIndex index{};

  friend auto operator<=>(const LogPosition&, const LogPosition&) = default;
};

// What a node must have on disk before it answers.
struct HardState {
  Term term{};
  NodeId vote{};      // 0: none in this term.
  LogIndex commit{};  // May lag on disk.

  friend bool operator==(const HardState&, const HardState&) = default;
};

enum class RaftRole : std::uint8_t {
  kFollower = 0,
  kCandidate = 1,
  kLeader = 2,
  kPreCandidate = 3,
};

// "leader"
std::string_view Name(RaftRole role);

struct RaftState {
  HardState hard;
  NodeId leader;  // 0: unknown.
  RaftRole role = RaftRole::kFollower;
};

// What a node may have promised to others and no longer has on disk (Alagappan et al. 2018,
// "Protocol-Aware Recovery for Consensus-Based Storage"). The node is in doubt until its log
// reaches `bound` (I-R32).
struct PossibleLoss {
  enum class Kind : std::uint8_t {
    kNone = 0,
    kTail = 1,  // The last write is unreadable, and may have been acknowledged.
    kLog = 2,   // Synced entries are gone.
    kVote = 3,  // The term and the vote are gone too.
  };
  static constexpr LogIndex kAnyIndex{UINT64_MAX};
  static constexpr LogPosition kAnyPosition{{UINT64_MAX}, kAnyIndex};

  Kind kind = Kind::kNone;
  LogPosition bound{};  // The node has acknowledged nothing beyond it.

  explicit operator bool() const { return kind != Kind::kNone; }
  void Add(const PossibleLoss& other) {
    kind = std::max(kind, other.kind);
    bound = std::max(bound, other.bound);
  }
  bool IsRepairedAt(LogPosition last) const { return kind != Kind::kVote && last >= bound; }

  friend bool operator==(const PossibleLoss&, const PossibleLoss&) = default;
};

// A last write that is unreadable in the way of one that never finished, and that was therefore
// never acknowledged. Unlike a PossibleLoss, it is not stored, and does not block elections.
struct InterruptedWrite {
  enum class Cause : std::uint8_t {
    kCrash,      // Of the process. The log would show that the write had finished.
    kPowerLoss,  // The evidence of a sync may be lost too.
  };

  Cause cause = Cause::kCrash;
  LogPosition bound{};  // As in PossibleLoss.
};

// The members of a cluster. Each list is sorted.
struct Membership {
  std::vector<NodeId> voters{};
  std::vector<NodeId> learners{};
  // Joint consensus (§4.3): decisions also need a majority of the previous voters.
  std::vector<NodeId> outgoing_voters{};
  std::vector<NodeId> next_learners{};  // Outgoing voters that stay on as learners.
  bool leaves_automatically = false;    // The leader ends the joint phase by itself.

  bool is_joint() const { return !outgoing_voters.empty(); }
  bool HasVoter(NodeId id) const;  // Incoming or outgoing.
  bool HasMember(NodeId id) const;
  bool IsSoleVoter(NodeId id) const;
  std::vector<NodeId> AllMembers() const;

  friend bool operator==(const Membership&, const Membership&) = default;
};

enum class EntryKind : std::uint8_t {
  kData = 0,             // A proposal; empty at the start of a leader's term.
  kMembership = 1,       // A MembershipChange of one member.
  kJointMembership = 2,  // Any other MembershipChange.
};

struct EntryView {
  Term term{};
  LogIndex index{};
  EntryKind kind = EntryKind::kData;
  std::string_view data{};
};

// Immutable bytes that copies of an entry share, also across threads.
class EntryData {
 public:
  EntryData() = default;
  explicit(false) EntryData(std::string bytes)
      : bytes_(std::make_shared<const std::string>(std::move(bytes))) {}

  explicit(false) operator std::string_view() const {
    return bytes_ != nullptr ? std::string_view(*bytes_) : "";
  }
  std::size_t size() const { return std::string_view(*this).size(); }
  bool empty() const { return size() == 0; }

  friend bool operator==(const EntryData& left, const EntryData& right) {
    return std::string_view(left) == std::string_view(right);
  }

 private:
  std::shared_ptr<const std::string> bytes_;
};

struct LogEntry {
  Term term;
  LogIndex index;
  EntryKind kind = EntryKind::kData;
  EntryData data;

  EntryView view() const { return {term, index, kind, data}; }

  friend bool operator==(const LogEntry&, const LogEntry&) = default;
};

// Stands for the log up to an index.
struct StateSnapshot {
  LogIndex index{};
  Term term{};
  Membership membership{};  // At that index.
  std::string data{};       // Opaque to Raft.

  friend bool operator==(const StateSnapshot&, const StateSnapshot&) = default;
};

}  // namespace firn
