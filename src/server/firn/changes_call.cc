// SPDX-License-Identifier: Apache-2.0
#include "server/firn/changes_call.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "server/firn/change_pages.h"

namespace firn::server {

void ChangesCall::Start() {
  if (has_waited_) {
    return ReadCurrent({}, is_woken_by_change_);
  }
  if (const std::optional<RpcError> error = PlanChangesHere(service_, request_, plan_)) {
    return call().End(StatusOf(*error));
  }
  ReadCurrent({}, call().is_fresh());
}

std::optional<RpcError> ChangesCall::Read(const StoreView& view) {
  if (std::optional<RpcError> error = ReadChangePage(service_, view, plan_.query, response_)) {
    return error;
  }
  call().Reserve(response_.ByteSizeLong());
  return response_.changes().empty() && !response_.has_more()
             ? service_.keyspaces.Verify(view, plan_.keyspaces)
             : std::nullopt;
}

void ChangesCall::Finish(const PinnedState&) {
  if (!response_.changes().empty() || response_.has_more() || request_.wait_ms() == 0 ||
      std::exchange(has_waited_, true)) {
    return call().End({});
  }
  const auto wake = [this](std::uint64_t revision, bool has_change) {
    plan_.query.after = revision;
    is_woken_by_change_ = has_change;
    call().Post([this] {
      if (call().access().expiry().HasPassed()) {
        return call().Restart();
      }
      service_.availability.is_open() ? Start()
                                      : call().End(StatusOf(service_.availability.WhyClosed()));
    });
  };
  const std::chrono::milliseconds wait =
      std::min(MillisecondsOf(request_.wait_ms()), kChangeWaitMax);
  auto slot = service_.polls.AcquireSlot({call().access().user(), call().GetCredentials().address});
  if (slot == nullptr) {
    return call().End(StatusOf(service_.polls.TooMany()));
  }
  service_.polls.Park({.span = plan_.query.span,
                       .after = response_.revision(),
                       .deadline = service_.clock.Now() + wait,
                       .auth_revision = call().access().revision(),
                       .is_abandoned = [this] { return call().IsAbandoned(); },
                       .wake = wake,
                       .slot = std::move(slot)});
}

}  // namespace firn::server
