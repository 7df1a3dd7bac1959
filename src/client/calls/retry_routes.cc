// SPDX-License-Identifier: Apache-2.0
//
// Connects a RetryLoop to its Endpoints: it passes on what calls have seen, and sends the probes.
#include <algorithm>
#include <optional>
#include <utility>

#include "client/calls/retry_loop.h"

namespace firn::client {
namespace {

constexpr std::chrono::milliseconds kProbeTimeout{5'000};

}  // namespace

void RetryLoop::SetRoutes(const Routes& routes) {
  const MutexLock lock(mutex_);
  if (cluster_id_ != 0 && cluster_id_ != routes.cluster_id) {
    return;
  }
  cluster_id_ = routes.cluster_id;
  origin_id_ = std::max(origin_id_.load(), routes.origin_id);  // A joining member reports none.
  has_one_member_ = routes.has_one_member;
  endpoints_.SetRoutes(routes, deps_.clock->Now());
}

void RetryLoop::UpdateEndpoints(const EndpointsUpdate& update) {
  Endpoints::Probes probes;
  {
    const MutexLock lock(mutex_);
    probes = update(endpoints_, deps_.clock->Now());
    if (is_closing_) {
      return;
    }
    tasks_ += static_cast<int>(probes.size());
  }
  for (const std::string& address : probes) {
    deps_.transport->Send({.path = kStatusPath,
                           .endpoint = address,
                           .timeout = kProbeTimeout,
                           .may_forward = true,
                           .may_precede_settings = options_.tls.is_on || options_.token.empty(),
                           .is_timed = true},
                          std::bind_front(&RetryLoop::OnProbeEnded, this, address));
  }
}

void RetryLoop::OnProbeEnded(const std::string& address, const Attempt& attempt) {
  const std::optional<Routes> routes = attempt.code == rpc::RpcCode::kOk
                                           ? options_.read_routes(address, attempt.response)
                                           : std::nullopt;
  UpdateEndpoints([&](Endpoints& endpoints, Endpoints::Time now) {
    return endpoints.OnProbeEnded(address, attempt, routes, now);
  });
  EndTask(std::chrono::nanoseconds::max());
}

void RetryLoop::Survey() { UpdateEndpoints(&Endpoints::Survey); }

bool RetryLoop::OnOverdue(bool is_shortcut, const std::string& address,
                          std::chrono::nanoseconds waited) {
  bool gives_up = false;
  UpdateEndpoints([&](Endpoints& endpoints, Endpoints::Time now) {
    auto probes = endpoints.OnOverdue(address, is_shortcut, now - waited, now);
    gives_up = !probes;
    return std::move(probes).value_or(Endpoints::Probes());
  });
  return gives_up;
}

bool RetryLoop::AllUnreachable(const std::string& endpoint) const {
  const MutexLock lock(mutex_);
  return options_.absence_timeout.count() > 0 &&
         endpoints_.UnreachableFor(endpoint, deps_.clock->Now()) >= options_.absence_timeout;
}

bool RetryLoop::has_one_member() const {
  const MutexLock lock(mutex_);
  return has_one_member_;
}

bool RetryLoop::is_at_leader() const {
  const MutexLock lock(mutex_);
  return endpoints_.IsAtLeader();
}

std::string RetryLoop::leader() const {
  const MutexLock lock(mutex_);
  return endpoints_.leader();
}

std::string RetryLoop::reader() const {
  const MutexLock lock(mutex_);
  return endpoints_.NextForRead();
}

}  // namespace firn::client
