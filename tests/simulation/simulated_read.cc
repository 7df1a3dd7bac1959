// SPDX-License-Identifier: Apache-2.0
#include "simulation/simulated_read.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "simulation/session_sender.h"
#include "simulation/simulated_call.h"
#include "simulation/view_responses.h"

namespace firn::simulation {
namespace {

struct PinnedView final : remote::ServerSnapshot, LinkUser {
  PinnedView(SimulatedLink& shared, TestReplica& owner, const StoreView& pinned)
      : LinkUser(shared), node(owner), view(pinned) {}

  void EndHold() override {}
  void Disconnect(const TestReplica& stopping) override {
    if (&stopping == &node) {
      view.reset();
    }
  }

  TestReplica& node;
  std::optional<StoreView> view;  // Empty once it is lost.
};

class SimulatedRead final : public SimulatedCall<remote::ReadResponse> {
 public:
  SimulatedRead(SimulatedLink& shared, const remote::ReadRequest& request, Callback callback)
      : SimulatedCall(shared, std::move(callback)), request_(request) {}

  void Disconnect(const TestReplica& node) override {
    if (&node == node_) {
      answer_ = nullptr;
    }
  }

 private:
  struct Answer {
    std::optional<CommandStatus> status;
    std::optional<StoreView> view;
  };

  void Serve() override {
    if (link().now() > deadline_ || (link().fails_reads && link().random.OneIn(200))) {
      answer_ = nullptr;
      return End(Error{pinned_ != nullptr ? ErrorCode::kSnapshotLost : ErrorCode::kUnavailable,
                       "no member answers"});
    }
    if (answer_ == nullptr || link().now() > retry_at_) {
      Ask();
    }
    if (answer_ != nullptr && answer_->status && node_->is_up() && node_->can_run()) {
      if (const auto answer = std::exchange(answer_, nullptr);
          answer->status == CommandStatus::kDone) {
        ReadFrom(answer->view ? *answer->view : node_->replica().OpenView());
      }
    }
  }

  std::weak_ptr<Answer> ExpectAnswer() {
    retry_at_ = link().now() + kAnswerStepsMax / 2;
    return answer_ = std::make_shared<Answer>();
  }

  void Ask() {
    answer_ = nullptr;
    if (pinned_ != nullptr) {
      if (!pinned_->view) {
        return End(Error{ErrorCode::kSnapshotLost, "the member has stopped"});
      }
      node_ = &pinned_->node;
      *ExpectAnswer().lock() = {CommandStatus::kDone, pinned_->view};
      return;
    }
    node_ = link().unsettled_commits == 0 ? link().context->DrawNode(link().random) : nullptr;
    if (node_ != nullptr) {
      node_->replica().Read([slot = ExpectAnswer()](CommandStatus status) {
        if (const auto answer = slot.lock()) {
          answer->status = status;
        }
      });
    }
  }

  void ReadFrom(const StoreView& view) {
    using enum remote::ReadRequest::Opens;
    const UnixTime time = view.time();
    Result<remote::ReadResponse> response = AnswerQueries(view, request_, link().random);
    if (!response) {
      return link().context->NoteFailedRead(*node_, view, response.error());
    }
    if (view.MustReadAgain(time)) {
      return Refresh(view);
    }
    response->point = {link().ClusterIdOf(*node_), view.revision(),
                       static_cast<std::uint64_t>(WallTimeOf(time, view.wall_offset()).count())};
    if (request_.changes != nullptr) {
      AddChanges(view, *response);
    }
    const bool has_rest = std::ranges::any_of(
        response->results, [](const auto& each) { return each.rest.has_value(); });
    if (pinned_ == nullptr &&
        (request_.opens == kAlways || (request_.opens == kIfRest && has_rest))) {
      response->snapshot = std::make_shared<PinnedView>(link(), *node_, view);
    }
    End(std::move(response));
  }

  void Refresh(const StoreView& view) {
    using enum Replica::ViewUse;
    link().later_refreshes += pinned_ != nullptr ? 1 : 0;
    node_->replica().Refresh(view, pinned_ != nullptr ? kLaterRead : kFirstRead,
                             [slot = ExpectAnswer()](CommandStatus status, const StoreView& fresh) {
                               if (const auto answer = slot.lock()) {
                                 *answer = {status, fresh};
                               }
                             });
  }

  void AddChanges(const StoreView& view, remote::ReadResponse& response) {
    auto page = ReadChangePage(view, response.point.cluster_id, *request_.changes, link().random);
    if (page && !link().random.OneIn(6)) {
      response.changes = *std::move(page);
    }
    link().context->CountIf(!response.changes || response.changes->has_more,
                            "mirrors: responses that lack changes");
    const Replica& replica = node_->replica();
    const UnixTime now = std::max(replica.ClusterNow(), UnixTime{0});
    response.clock_min_ms = static_cast<std::uint64_t>(WallTimeOf(now, view.wall_offset()).count());
    response.clock_max_ms = static_cast<std::uint64_t>(
        WallTimeOf(std::max({now, replica.ClusterNowMax(), view.due()}), view.wall_offset())
            .count());
  }

  const remote::ReadRequest& request_;
  const PinnedView* const pinned_ = static_cast<const PinnedView*>(request_.snapshot);
  const std::uint64_t deadline_ = link().now() + 2 * kAnswerStepsMax;
  TestReplica* node_ = nullptr;
  std::shared_ptr<Answer> answer_;  // Null between attempts.
  std::uint64_t retry_at_ = 0;
};

}  // namespace

std::unique_ptr<remote::PendingRead> StartSimulatedRead(SimulatedLink& link,
                                                        const remote::ReadRequest& request,
                                                        remote::PendingRead::Callback callback) {
  return std::make_unique<SimulatedRead>(link, request, std::move(callback));
}

}  // namespace firn::simulation
