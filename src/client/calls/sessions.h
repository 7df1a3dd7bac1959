// SPDX-License-Identifier: Apache-2.0
//
// Allocates request ids. A session is opened on the first write and reopened after it expires. The
// cluster keeps the results of a session's last 1,024 sequences, so no id is far ahead of its
// session's oldest one in flight. If a few slow requests block that window, such as large
// uploads, the others move on to another session. If many are in flight, the others wait.
//
// Thread-safe. Callbacks run outside the lock, in the call that made the id available.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <set>
#include <vector>

#include "base/mutex.h"
#include "client/calls/failure.h"

namespace firn::client {

struct RequestTag {
  std::uint64_t session = 0;  // 0 means no id.
  std::uint64_t sequence = 0;

  friend bool operator==(const RequestTag&, const RequestTag&) = default;
};

class Sessions {
 public:
  static constexpr std::size_t kInFlightMax = 768;
  // It is safely below the 1,024 results that a session keeps. But it exceeds the 896 sequences
  // after which the leader sends a held write back, so that one gets a new id before it blocks.
  static constexpr std::uint64_t kWindow = 960;
  static constexpr std::size_t kSessionsMax = 8;

  // Receives an id, or the reason why no session could be opened.
  using Callback = std::function<void(const Reply<RequestTag>&)>;

  // `open` starts opening a session and must lead to a call of Opened. It runs outside the lock,
  // and at most one is in flight.
  explicit Sessions(std::function<void()> open) : open_(std::move(open)) {}

  // Returns whether it has called `open`.
  bool Take(Callback callback) FIRN_EXCLUDES(mutex_);
  // Returns an id if Take would grant one at once.
  std::optional<RequestTag> TryTake() FIRN_EXCLUDES(mutex_);
  // Releases the id of a finished request, which must not be retried.
  void Return(const RequestTag& tag) FIRN_EXCLUDES(mutex_);
  // A failure is reported to all waiters.
  void Opened(const Reply<std::uint64_t>& session) FIRN_EXCLUDES(mutex_);
  // Records that the cluster has dropped this session.
  void Expired(std::uint64_t session) FIRN_EXCLUDES(mutex_);
  // Forgets the sessions that have no id in use, and returns them for closing.
  std::vector<std::uint64_t> Detach() FIRN_EXCLUDES(mutex_);

 private:
  struct Grant {
    Callback callback;
    Reply<RequestTag> tag;
  };
  struct Session {
    bool has_room() const {
      return in_use.empty() || last_sequence - *in_use.begin() + 1 < kWindow;
    }

    std::uint64_t id = 0;
    std::uint64_t last_sequence = 0;
    std::set<std::uint64_t> in_use{};
  };
  std::size_t CountInFlight() const FIRN_REQUIRES(mutex_);
  std::optional<RequestTag> Allocate() FIRN_REQUIRES(mutex_);
  // Grants ids to waiters as the windows allow. Returns whether a session must be opened.
  bool Serve(std::vector<Grant>& grants) FIRN_REQUIRES(mutex_);
  void Deliver(const std::vector<Grant>& grants, bool must_open) FIRN_EXCLUDES(mutex_);

  const std::function<void()> open_;
  mutable Mutex mutex_;
  std::vector<Session> sessions_ FIRN_GUARDED_BY(mutex_);
  bool is_opening_ FIRN_GUARDED_BY(mutex_) = false;
  std::deque<Callback> waiting_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::client
