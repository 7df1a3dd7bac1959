// SPDX-License-Identifier: Apache-2.0
#include "client/calls/sessions.h"

#include <algorithm>
#include <utility>

namespace firn::client {

std::size_t Sessions::CountInFlight() const {
  std::size_t in_flight = 0;
  for (const Session& session : sessions_) {
    in_flight += session.in_use.size();
  }
  return in_flight;
}

std::optional<RequestTag> Sessions::Allocate() {
  const auto session = std::ranges::find_if(sessions_, &Session::has_room);
  if (session == sessions_.end() || CountInFlight() >= kInFlightMax) {
    return std::nullopt;
  }
  session->in_use.insert(session->in_use.end(), ++session->last_sequence);
  return RequestTag{.session = session->id, .sequence = session->last_sequence};
}

bool Sessions::Serve(std::vector<Grant>& grants) {
  for (; !waiting_.empty(); waiting_.pop_front()) {
    const std::optional<RequestTag> tag = Allocate();
    if (!tag) {
      return CountInFlight() <= kInFlightMax / 2 && sessions_.size() < kSessionsMax &&
             !std::exchange(is_opening_, true);
    }
    grants.push_back({std::move(waiting_.front()), *tag});
  }
  return false;
}

std::optional<RequestTag> Sessions::TryTake() {
  const MutexLock lock(mutex_);
  return waiting_.empty() ? Allocate() : std::nullopt;
}

void Sessions::Deliver(const std::vector<Grant>& grants, bool must_open) {
  for (const Grant& grant : grants) {
    grant.callback(grant.tag);
  }
  if (must_open) {
    open_();
  }
}

bool Sessions::Take(Callback callback) {
  std::vector<Grant> grants;
  bool must_open = false;
  {
    const MutexLock lock(mutex_);
    waiting_.push_back(std::move(callback));
    must_open = Serve(grants);
  }
  Deliver(grants, must_open);
  return must_open;
}

void Sessions::Return(const RequestTag& tag) {
  std::vector<Grant> grants;
  bool must_open = false;
  {
    const MutexLock lock(mutex_);
    const auto session = std::ranges::find(sessions_, tag.session, &Session::id);
    if (session == sessions_.end()) {
      return;  // The old session's window no longer exists.
    }
    session->in_use.erase(tag.sequence);
    must_open = Serve(grants);
  }
  Deliver(grants, must_open);
}

void Sessions::Opened(const Reply<std::uint64_t>& session) {
  std::vector<Grant> grants;
  {
    const MutexLock lock(mutex_);
    is_opening_ = false;
    if (session) {
      sessions_.push_back({.id = *session});
      Serve(grants);
    } else {
      for (Callback& callback : waiting_) {
        grants.push_back({std::move(callback), session.error()});
      }
      waiting_.clear();
    }
  }
  Deliver(grants, false);
}

void Sessions::Expired(std::uint64_t session) {
  std::vector<Grant> grants;
  bool must_open = false;
  {
    const MutexLock lock(mutex_);
    std::erase_if(sessions_, [session](const Session& each) { return each.id == session; });
    must_open = Serve(grants);
  }
  Deliver(grants, must_open);
}

std::vector<std::uint64_t> Sessions::Detach() {
  std::vector<std::uint64_t> idle;
  {
    const MutexLock lock(mutex_);
    for (const Session& session : sessions_) {
      if (session.in_use.empty()) {
        idle.push_back(session.id);
      }
    }
  }
  for (const std::uint64_t id : idle) {
    Expired(id);
  }
  return idle;
}

}  // namespace firn::client
