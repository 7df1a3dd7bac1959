// SPDX-License-Identifier: Apache-2.0
//
// The writes that a client has given up without learning their outcome. The kernel, a proxy or a
// paused member may still deliver one. A later read could then miss it, and a later write be
// overwritten by it, so those calls wait here until a fence has decided each such write (I-L8).
//
// A fence starts as soon as the write is given up. If the fence fails too, the next call that waits
// starts another, so an idle client stays idle. No new write passes meanwhile, which bounds the
// unsettled ones by the calls that were in flight. The commits of one Exchange share an entry and a
// fence, under the ID of the first.
//
// Thread-safe. Callbacks run outside the lock.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/write_id.h"
#include "client/calls/failure.h"
#include "client/calls/verdict.h"

namespace firn::client {

class UnknownWrites {
 public:
  // The client's later writes make the cluster forget an outcome, so the client keeps the newest.
  static constexpr std::size_t kOutcomesMax = 4'096;

  // Sends a fence to this node, or to any if it is empty, and must lead to a call of OnFenceEnded.
  using StartFence = std::function<void(const WriteId&, const std::string& endpoint)>;
  // Receives null once all writes are settled, or the failure of a fence.
  using Callback = std::function<void(const Failure*)>;

  explicit UnknownWrites(StartFence start_fence) : start_fence_(std::move(start_fence)) {}

  // Does nothing if the write was added before.
  void Add(const WriteId& id, const std::string& endpoint) FIRN_EXCLUDES(mutex_);
  void OnFenceEnded(const WriteId& id, const Reply<Verdict>& outcome) FIRN_EXCLUDES(mutex_);

  bool has_unsettled() const { return has_unsettled_.load(std::memory_order_acquire); }
  void SettleAll(Callback callback) FIRN_EXCLUDES(mutex_);

  std::vector<WriteId> ListUnsettled() const FIRN_EXCLUDES(mutex_);
  // Returns the endpoint that Add was given, unless the write is settled or was never added.
  std::optional<std::string> FindUnsettled(const WriteId& id) const FIRN_EXCLUDES(mutex_);
  std::optional<WriteOutcome> FindOutcome(const WriteId& id) const FIRN_EXCLUDES(mutex_);
  // Whether one of the writes, settled or not, belongs to the session.
  bool UsesSession(std::uint64_t session) const FIRN_EXCLUDES(mutex_);

 private:
  struct Unsettled {
    std::string endpoint;
    bool has_fence = true;  // One is in flight.
  };

  const StartFence start_fence_;
  std::atomic<bool> has_unsettled_{false};  // Changes under the mutex.
  mutable Mutex mutex_;
  std::map<WriteId, Unsettled> unsettled_ FIRN_GUARDED_BY(mutex_);
  std::deque<std::pair<WriteId, Verdict>> outcomes_ FIRN_GUARDED_BY(mutex_);
  std::vector<Callback> waiting_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::client
