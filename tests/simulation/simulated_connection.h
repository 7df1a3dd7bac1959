// SPDX-License-Identifier: Apache-2.0
// Connects the library's client of a cluster to simulated replicas. It has only the calls that do
// not block. Calls may fail, and a commit may end with an unknown outcome.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "db/remote/connection.h"
#include "simulation/session_sender.h"
#include "simulation/simulated_link.h"

namespace firn::simulation {

class SimulatedConnection final : public remote::Connection {
 public:
  using CommitObserver = std::function<void(const Outcome&)>;

  SimulatedConnection(DatabaseContext& context, std::uint64_t seed);

  void Step();
  // Call before a node stops.
  void Disconnect(const TestReplica& node);
  // A restored cluster takes over the addresses. Requires that no commit is running.
  void MoveTo(DatabaseContext& restored);
  // It learns the true outcome of the next commit that starts, if the cluster gets that one.
  void ObserveNextCommit(CommitObserver observer) { next_observer_ = std::move(observer); }

  void Heal() { link_.fails_reads = false; }

  bool has_commits() const { return !commits_.empty(); }
  const SimulatedLink& link() const { return link_; }

  Result<std::unique_ptr<remote::PendingRead>> StartRead(
      const remote::ReadRequest& request, remote::PendingRead::Callback callback) override;
  Result<std::unique_ptr<remote::PendingCommit>> StartCommit(
      const remote::CommitRequest& request, remote::PendingCommit::Callback callback) override;
  Result<std::unique_ptr<remote::ChangeFeed>> Follow(const remote::ChangePosition& after,
                                                     std::function<void()> wake) override;
  remote::UrlSettings url_settings() const override { return {}; }
  std::uint64_t CountTransferSteps() override { return 0; }
  void Close() override {}

  Result<remote::ReadResponse> Read(const remote::ReadRequest&) override { return Blocks(); }
  Result<remote::CommitResponse> Commit(const remote::CommitRequest&) override { return Blocks(); }
  Result<WriteOutcome> Settle(std::string_view) override { return Blocks(); }
  Result<remote::ChangePage> Changes(const remote::ChangePosition&) override { return Blocks(); }
  Result<remote::KeyspaceInfo> OpenKeyspace(std::string_view, bool,
                                            const KeyspaceOptions&) override {
    return Blocks();
  }
  Result<void> DropKeyspace(const remote::KeyspaceId&) override { return Blocks(); }
  Result<std::vector<std::string>> ListKeyspaces() override { return Blocks(); }

 private:
  class CommitCall;
  struct SentCommit {
    std::string_view encoded;
    CommitObserver observer;
    bool is_abandoned = false;  // Its call has ended with an unknown outcome.
    std::optional<Outcome> outcome{};
  };

  Error Blocks() const;
  void TakeOutcome(const Outcome& outcome);

  SimulatedLink link_;
  std::unique_ptr<SessionSender> sender_;
  std::deque<std::shared_ptr<SentCommit>> commits_;  // The sender has the first.
  CommitObserver next_observer_;
};

}  // namespace firn::simulation
