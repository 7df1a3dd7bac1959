// SPDX-License-Identifier: Apache-2.0
// Runs random transactions on a few keys of three keyspaces, one at a time. It also creates and
// drops keyspaces, and writes the same keys with the commands of KVService. Some commits share a
// list with blind writes, and those that have not run are sent again alone.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "simulation/database_context.h"
#include "simulation/session_sender.h"
#include "simulation/snapshot_reader.h"

namespace firn::simulation {

// They follow the keys of all other clients, so that a range can reach the last key.
inline constexpr std::array<std::string_view, 6> kTransactionKeys = {"~a", "~b", "~c",
                                                                     "~d", "~e", "~f"};

class TransactionClient {
 public:
  TransactionClient(DatabaseContext& context, std::uint64_t seed)
      : context_(context), random_(seed) {}

  // With `is_ending`, starts no new work.
  void Step(bool is_ending);
  // Call before a node stops.
  void Disconnect(const TestReplica& node);
  bool is_idle() const { return sender_.is_idle() && attempt_ == nullptr && not_run_.empty(); }

 private:
  struct Attempt {
    std::vector<std::vector<Span>> unread;  // For each snapshot.
    CommitCommand commit;
    std::vector<SeenSpan> reads;
    std::set<NodeId> members;                                    // Those that it has read from.
    Term term;                                                   // At its first read.
    Mutation::AddMode add_mode = Mutation::AddMode::kUnchecked;  // Of all its adds.
  };

  struct ReadyCommit {
    std::string_view encoded;
    std::function<void(const Outcome&)> on_done;
  };

  Span DrawSpan(bool is_range);
  Mutation DrawMutation();
  void Begin();
  void Hold();
  void TakeReads();
  void Commit();
  ReadyCommit Prepare(const std::shared_ptr<const Attempt>& attempt);
  void SendInList(ReadyCommit commit);
  void TakeListed(const std::vector<ReadyCommit>& commits, const Outcome& outcome);
  Command CommandOf(const Attempt& attempt);
  void CountOutcome(const Attempt& attempt, Outcome::Code code);
  void ChangeKeyspace();
  void Record(TransactionRecord record, const Outcome& outcome);

  DatabaseContext& context_;
  Random random_;
  SessionSender sender_{context_, random_.Next()};
  std::unique_ptr<SnapshotReader> reader_;
  std::shared_ptr<Attempt> attempt_;  // Until its commit is sent.
  KeyspaceNames keyspaces_;           // As last seen.
  std::vector<ReadyCommit> not_run_;
  bool has_conflicted_ = false;
};

}  // namespace firn::simulation
