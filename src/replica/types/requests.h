// SPDX-License-Identifier: Apache-2.0
//
// What clients can ask of a replica, with its replies.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "raft/types.h"
#include "replica/types/command.h"
#include "replica/types/member.h"

namespace firn {

// The numeric values are sent between nodes and must never change (docs/internals/protocol/peer.md,
// "Forwarding").
enum class CommandStatus : std::uint8_t {
  kDone = 0,        // Applied, with an outcome; or the read may proceed.
  kNotLeader = 1,   // Certainly not applied. The leader may be known.
  kOverloaded = 2,  // Certainly not applied: the queue is full. Retry later.
  kUnknown = 3,     // May have been applied: leadership or the reply was lost.
  kStopped = 4,     // The node has stopped; otherwise like kUnknown.
  kTooStale = 5,    // A stale read's age limit could not be met.
  kRefused = 6,     // Certainly not applied: invalid request. The reason is given.
  kFull = 7,        // Certainly not applied: the leader's disk is full. Retry later.
  kUnfit = 8,       // Certainly not applied: this node cannot apply entries. Never sent to another.
  kColdRows = 9,    // Certainly not applied: it reads rows that the object store does not deliver.
};

inline std::string_view Name(CommandStatus status) {
  switch (status) {
    case CommandStatus::kDone: return "done";
    case CommandStatus::kNotLeader: return "not leader";
    case CommandStatus::kOverloaded: return "overloaded";
    case CommandStatus::kUnknown: return "unknown";
    case CommandStatus::kStopped: return "stopped";
    case CommandStatus::kTooStale: return "too stale";
    case CommandStatus::kRefused: return "refused";
    case CommandStatus::kFull: return "disk full";
    case CommandStatus::kUnfit: return "unfit";
    case CommandStatus::kColdRows: return "cold rows";
  }
  return "?";
}

struct CommandReply {
  CommandStatus status = CommandStatus::kStopped;
  Outcome outcome{};

  friend bool operator==(const CommandReply&, const CommandReply&) = default;
};

// Receives the reply to a command, exactly once.
class CommandWaiter {
 public:
  virtual ~CommandWaiter() = default;
  virtual void OnReply(const CommandReply& reply) = 0;
};

using CommandCallback = std::function<void(const CommandReply&)>;
using ReadCallback = std::function<void(CommandStatus)>;

// Returns a waiter that runs the callback and then deletes itself.
inline CommandWaiter& NewWaiter(CommandCallback callback) {
  struct Waiter final : CommandWaiter {
    void OnReply(const CommandReply& reply) override { std::unique_ptr<Waiter>(this)->run(reply); }
    CommandCallback run;
  };
  auto waiter = std::make_unique<Waiter>();
  waiter->run = std::move(callback);
  return *waiter.release();
}

// The numeric values of Kind and MembershipError are sent between nodes
// (docs/internals/protocol/peer.md, "Calls").
struct MembershipRequest {
  enum class Kind : std::uint8_t {
    kAdd,       // Adds a learner. If the directory is already a member, returns its id.
    kPromote,   // Makes a caught-up learner a voter.
    kRemove,    // Never the last voter, and not the leader, which has to hand over first.
    kAnnounce,  // Adds an unstarted learner at `member.peer_urls`.
    kStart,     // Binds `member.directory` to the announced `node`, once.
    kUpdate,    // Replaces the peer URLs of `node`.
  };

  Kind kind = Kind::kAdd;
  NodeId node;        // kAdd: 0 lets the leader choose.
  Member member;      // Unused by kPromote and kRemove.
  NodeId replaces{};  // kPromote: a voter that is removed in the same step. 0: none.
};

enum class MembershipError : std::uint8_t {
  kOther,
  kNotFound,
  kBadUrls,
  kUrlsInUse,
  kTooManyLearners,
  kNotCaughtUp,
  kLastVoter,
  kUnhealthy,
};

struct MembershipReply {
  CommandStatus status = CommandStatus::kStopped;
  NodeId node{};         // kDone: the affected node.
  std::string reason{};  // kRefused: why, and what to do.
  MembershipError error = MembershipError::kOther;
};

}  // namespace firn
