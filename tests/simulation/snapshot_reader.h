// SPDX-License-Identifier: Apache-2.0
// Reads spans one by one from a snapshot on one member, as the Read call does, and records them in
// the history. It gives up if the member fails. Half of the readers are behind a balancer, which
// sends each read after the first to any member.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "simulation/balancer.h"
#include "simulation/database_context.h"

namespace firn::simulation {

class SnapshotReader {
 public:
  // It skips the spans of keyspaces that are gone. Destroy it before the node stops.
  SnapshotReader(DatabaseContext& context, TestReplica& node, std::vector<Span> spans,
                 std::uint64_t seed);

  // Returns false once it has ended. With `is_ending`, it does not pause.
  bool Step(bool is_ending);

  const TestReplica& node() const { return node_; }
  Term term() const { return term_; }  // When the snapshot was opened.
  // Its revision is 0 until the first read has succeeded.
  const TransactionRecord& record() const { return record_; }

 private:
  struct Answer {
    std::optional<CommandStatus> status;
    std::optional<StoreView> view;
  };

  std::weak_ptr<Answer> ExpectAnswer();
  bool Continue(bool is_ending);
  void TakeView(const std::optional<StoreView>& refreshed);
  SpanScan DrawScan();
  bool IsPresent(const Span& span) const;
  Result<void> ReadNext();
  // Returns false if the read arrives at the snapshot's own member.
  bool RelayNext();
  // Runs on the owner. Returns nothing if the read needs more than the view.
  std::string Serve(std::string_view request) const;
  bool TakeRelayedRead();
  void FinishSpan();
  void Refresh();

  DatabaseContext& context_;
  TestReplica& node_;
  std::vector<Span> spans_;  // Those that are left, the next one last.
  Random random_;
  const bool is_stale_ = random_.OneIn(8);
  const bool is_balanced_ = random_.OneIn(2);
  bool needs_owner_ = true;  // For the first read, and for one that must refresh the view.
  TransactionRecord record_;
  Term term_;
  std::optional<StoreView> view_;
  std::shared_ptr<Answer> answer_;            // Set while it waits for the member.
  std::uint64_t due_ = 0;                     // The step at which that wait or a pause ends.
  std::shared_ptr<Balancer::Reply> relayed_;  // Set while it waits for another member.
  const std::shared_ptr<Balancer::Handler> handler_ = std::make_shared<Balancer::Handler>(
      [this](std::string_view request) { return Serve(request); });
};

}  // namespace firn::simulation
