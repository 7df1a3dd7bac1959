// SPDX-License-Identifier: Apache-2.0
//
// What is asked of a replica, and what the caller is told.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "firn/result.h"
#include "raft/raft.h"
#include "raft/types.h"
#include "replica/session_table.h"

namespace firn {

// --- Member.
//
// A node as the others know it.

// "node 3"
inline std::string NodeLabel(NodeId id) { return "node " + std::to_string(id.value); }

struct Member {
  std::string directory;       // Random id of its data directory: a wiped node is another one.
  std::string peer_address;    // Where peers reach it, "host:port".
  std::string client_address;  // Where clients do.

  friend bool operator==(const Member&, const Member&) = default;
};

// The context of a membership change, and back. kCorruption when the bytes are none.
std::string Encode(const Member& member);
Result<Member> DecodeMember(std::string_view bytes);

// --- Requests.

// Travels between nodes by its number (docs/protocol/peer.md, "Forwarding"): numbers stay as they
// are, for ever.
enum class CommandStatus : std::uint8_t {
  kDone = 0,        // Applied, with an outcome; or, for a read, to be read now.
  kNotLeader = 1,   // Certainly not applied. The leader may be known.
  kOverloaded = 2,  // Certainly not applied: too much is waiting. Later.
  kUnknown = 3,     // Applied or not: leadership or the answer was lost before that was seen.
  kStopped = 4,     // The node has ended; like kUnknown.
  kTooStale = 5,    // Of a stale read: no state here is known to be as fresh as was asked.
  kRefused = 6,     // Certainly not applied: it makes no sense here. The reason is given.
  kFull = 7,        // Certainly not applied: the leader's disk has no space. Later.
};

// "not leader"
std::string_view Name(CommandStatus status);
// Nothing when no status has the number.
std::optional<CommandStatus> CommandStatusOf(std::uint8_t number);

struct CommandReply {
  CommandStatus status = CommandStatus::kStopped;
  Outcome outcome;

  friend bool operator==(const CommandReply&, const CommandReply&) = default;
};

// A change of who takes part.
struct MembershipRequest {
  enum class Kind : std::uint8_t {
    kAdd,      // As a learner. For a directory that is a member already: answers its id.
    kPromote,  // A learner that has caught up gets its vote.
    kRemove,   // Never the last voter, and not the leader, which has to hand over first.
  };

  Kind kind = Kind::kAdd;
  NodeId node;        // kAdd: 0 lets the leader choose.
  Member member;      // Of kAdd.
  NodeId replaces{};  // kPromote: a voter that is removed in the same step. 0: none.
};

struct MembershipReply {
  CommandStatus status = CommandStatus::kStopped;
  NodeId node;         // kDone: whom it was about.
  std::string reason;  // kRefused: why, and what to do.
};

// --- Peer message.
//
// What nodes of a cluster say to each other, and the seam to the wire that carries it. A wire may
// lose, delay, repeat and reorder; what must arrive is asked for again by whoever needs it.

enum class PeerMessageKind : std::uint8_t {
  kRaft = 1,          // A RaftMessage's bytes.
  kForward = 2,       // A client's command, for the leader (forwarder.h).
  kForwardReply = 3,  // What became of it.
  kFetch = 4,         // Asks for a part of a checkpoint (checkpoint_source.h).
  kChunk = 5,         // That part.
  kInstalled = 6,     // The checkpoint is in place.
  kAudit = 7,         // What a node's state sums up to at an index (consistency_checker.h).
};

struct PeerMessage {
  PeerMessageKind kind = PeerMessageKind::kRaft;
  NodeId to;
  std::string bytes;
};

// Calls come from the node's task alone and never block.
class PeerSender {
 public:
  virtual ~PeerSender() = default;
  virtual void Send(const RaftMessage& message) = 0;
  virtual void Send(const PeerMessage& message) = 0;
  // Who there is to talk to from now on, the node itself included.
  virtual void SetMembers(const std::map<NodeId, Member>& members) = 0;
};

}  // namespace firn
