// SPDX-License-Identifier: Apache-2.0
#include "simulation/simulated_feed.h"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <utility>

#include "simulation/view_responses.h"

namespace firn::simulation {
namespace {

class SimulatedFeed final : public remote::ChangeFeed, public LinkUser {
 public:
  SimulatedFeed(SimulatedLink& shared, const remote::ChangePosition& after,
                std::function<void()> wake)
      : LinkUser(shared), position_(after), wake_(std::move(wake)) {}

  Result<std::optional<remote::ChangePage>> Take() override {
    if (arrived_ == 0) {
      return std::optional<remote::ChangePage>();
    }
    Page page = std::move(pushes_.front().page);
    pushes_.pop_front();
    --arrived_;
    return page;
  }
  bool is_current() const override { return arrived_ == 0; }
  void Stop() override {}

  void Step() override {
    constexpr std::size_t kPushesMax = 8;
    if (node_ == nullptr || link().random.OneIn(100)) {
      TestReplica* const old = std::exchange(node_, link().context->DrawNode(link().random));
      link().context->CountIf(node_ != nullptr && node_ != old, "mirrors: moves of the feed");
    }
    if (node_ != nullptr && node_->is_up() && node_->can_run() && pushes_.size() < kPushesMax &&
        (pushes_.empty() || pushes_.back().page) && link().random.OneIn(2)) {
      PushPage();
    }
    while (arrived_ < pushes_.size() && pushes_[arrived_].arrival <= link().now()) {
      ++arrived_;
      wake_();
    }
  }

  void Disconnect(const TestReplica& node) override {
    if (&node == node_) {
      node_ = nullptr;
    }
  }

 private:
  using Page = Result<std::optional<remote::ChangePage>>;
  struct Push {
    std::uint64_t arrival;
    Page page;
  };

  void PushPage() {
    const StoreView view = node_->replica().OpenView();
    Page page = link().random.OneIn(300)
                    ? Error{ErrorCode::kUnavailable, "the stream has broken"}
                    : ReadChangePage(view, link().ClusterIdOf(*node_), position_, link().random);
    if (page && (!*page || (*page)->revision == position_.revision)) {
      return;
    }
    if (page) {
      position_.revision = (*page)->revision;
      link().context->CountIf(!(*page)->changes.empty() && !(*page)->changes.back().ends_commit,
                              "mirrors: pushes that end inside a commit");
    } else {
      node_ = nullptr;
    }
    pushes_.push_back({link().DrawArrival(), std::move(page)});
  }

  remote::ChangePosition position_;
  const std::function<void()> wake_;
  TestReplica* node_ = nullptr;
  std::deque<Push> pushes_;
  std::size_t arrived_ = 0;  // The client may take these first ones.
};

}  // namespace

std::unique_ptr<remote::ChangeFeed> StartSimulatedFeed(SimulatedLink& link,
                                                       const remote::ChangePosition& after,
                                                       std::function<void()> wake) {
  return std::make_unique<SimulatedFeed>(link, after, std::move(wake));
}

}  // namespace firn::simulation
