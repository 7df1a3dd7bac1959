// SPDX-License-Identifier: Apache-2.0
//
// Raft's messages and membership entries as bytes (docs/internals/protocol/raft.md). Decoding
// yields views and encoding reuses the caller's buffer, so neither allocates for a message.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "firn/result.h"
#include "raft/membership.h"
#include "raft/types.h"

namespace firn {

enum class RaftMessageKind : std::uint8_t {
  kAppend = 3,
  kAppendReply = 4,
  kVote = 5,
  kVoteReply = 6,
  kSnapshot = 7,
  kHeartbeat = 8,
  kHeartbeatReply = 9,
  kTimeoutNow = 14,
  kReadIndex = 15,
  kReadIndexReply = 16,
  kPreVote = 17,
  kPreVoteReply = 18,
};

// docs/internals/protocol/raft.md says which kind uses which field.
struct RaftMessage {
  RaftMessageKind kind{};
  NodeId to{};
  NodeId from{};
  Term term{};
  Term log_term{};
  LogIndex index{};
  LogIndex commit{};
  bool is_rejection = false;
  LogIndex hint{};
  std::string_view context{};
  std::uint64_t lease_stamp = 0;  // For leader leases. Raft neither sets nor reads it.
  std::string_view bytes{};  // The whole encoding, which also holds the entries or the snapshot.
};

// Encodes one message into `out`: construct, add the entries, finish.
class MessageWriter {
 public:
  MessageWriter(const RaftMessage& message, std::string& out);
  void Add(const EntryView& entry);
  // Returns the message with its `bytes`.
  RaftMessage Finish(const StateSnapshot* snapshot = nullptr);

 private:
  RaftMessage message_;
  std::string& out_;
};

// Returns nothing for bytes that no peer sends. The result points into `bytes`.
std::optional<RaftMessage> DecodeRaftMessage(std::string_view bytes);

// Iterates over the entries of a decoded message.
class EntryReader {
 public:
  explicit EntryReader(const RaftMessage& message) : rest_(message.bytes) {}
  std::optional<EntryView> Next();

 private:
  std::string_view rest_;
};

// The snapshot of a decoded kSnapshot message.
StateSnapshot SnapshotOf(const RaftMessage& message);

// The kind and data of a membership entry.
EntryKind EntryKindOf(const MembershipChange& change);
std::string Encode(const MembershipChange& change);
// kCorruption if the entry holds no change.
Result<MembershipChange> DecodeMembershipChange(const EntryView& entry);

}  // namespace firn
