// SPDX-License-Identifier: Apache-2.0
//
// Limits a set of connections: in total, for each client, and to a share of the file descriptors.
// Listeners, HTTP servers and the peer port each have one, with a policy of their own.
//
// A connection is idle or busy, as its owner defines it, and begins idle. At a limit, a newcomer
// evicts idle connections, never busy ones. A client is an IPv4 address or an IPv6 network of 64
// bits. Does no I/O. Thread-safe.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "net/descriptor_budget.h"

namespace firn::net {

// Must be owned by a shared_ptr, because slots may outlive the limiter's owner.
class ConnectionLimiter : public std::enable_shared_from_this<ConnectionLimiter> {
 public:
  struct Grace {
    const Clock& clock;  // Outlives the last call of Admit or MarkIdle.
    std::chrono::nanoseconds period;
  };
  struct Policy {
    std::size_t total = 0;
    std::size_t per_client = SIZE_MAX;
    std::size_t spares = 0;  // Admitted beyond the limits, if eviction makes no room.
    // Without it, a newcomer evicts the longest-idle connection: its own client's, if that client
    // is at its limit. With it, a newcomer evicts all that have been idle for the whole period.
    std::optional<Grace> grace{};
    PortDescriptors descriptors{};
  };
  struct Newcomer {
    std::string address{};  // Without the port.
    // Closes the connection if it is evicted. Runs at the end of a later Admit, without the lock.
    std::function<void()> evict{};
    std::uint64_t rank = 0;  // Lower ranks are evicted first, however briefly they were idle.
    bool may_evict = true;
    // An earlier limiter admitted it as a spare. It stays one, and evicts a connection so that its
    // client's next attempt finds room.
    bool is_spare = false;
  };
  class Slot;

  explicit ConnectionLimiter(Policy policy) : policy_(std::move(policy)) {}

  // Returns null if there is no room.
  std::unique_ptr<Slot> Admit(Newcomer newcomer) FIRN_EXCLUDES(mutex_);

 private:
  struct Entry;
  using IdleKey = std::pair<std::uint64_t, std::uint64_t>;  // Rank, then turn.
  using IdleQueue = std::map<IdleKey, Entry*>;
  using Evictions = std::vector<std::function<void()>>;

  struct Client {
    std::size_t connections = 0;
    IdleQueue idle;
  };
  struct Entry {
    Newcomer newcomer;
    std::string network;
    Client* client = nullptr;  // Null once the connection no longer counts.
    std::optional<IdleKey> idle_key{};
    std::chrono::nanoseconds idle_since{0};
    bool is_beyond_limits = false;
    std::shared_ptr<DescriptorPool> pool{};  // Null if descriptors are not limited.
  };

  bool Place(Entry& entry, Evictions& evictions) FIRN_REQUIRES(mutex_);
  const Client* FullClient(const std::string& network) const FIRN_REQUIRES(mutex_);
  bool HasRoomFor(const std::string& network) const FIRN_REQUIRES(mutex_);
  bool MakeRoomFor(const Entry& entry, Evictions& evictions) FIRN_REQUIRES(mutex_);
  bool AcquireDescriptor(Entry& entry, Evictions& evictions) FIRN_REQUIRES(mutex_);
  void Evict(Entry& victim, Evictions& evictions) FIRN_REQUIRES(mutex_);
  void Enqueue(Entry& entry) FIRN_REQUIRES(mutex_);
  void Dequeue(Entry& entry) FIRN_REQUIRES(mutex_);
  void Remove(Entry& entry) FIRN_REQUIRES(mutex_);

  const Policy policy_;
  Mutex mutex_;
  std::size_t connections_ FIRN_GUARDED_BY(mutex_) = 0;  // Includes the spares.
  std::size_t spares_ FIRN_GUARDED_BY(mutex_) = 0;
  std::unordered_map<std::string, Client> clients_ FIRN_GUARDED_BY(mutex_);
  IdleQueue idle_ FIRN_GUARDED_BY(mutex_);
  std::uint64_t next_turn_ FIRN_GUARDED_BY(mutex_) = 0;
};

// A connection's place. It counts until it is evicted or destroyed, and keeps its descriptor until
// it is destroyed.
class ConnectionLimiter::Slot {
 public:
  // For Admit.
  Slot(std::shared_ptr<ConnectionLimiter> limiter, std::unique_ptr<Entry> entry)
      : limiter_(std::move(limiter)), entry_(std::move(entry)) {}
  ~Slot();
  Slot(const Slot&) = delete;
  Slot& operator=(const Slot&) = delete;

  // Whether it is beyond the limits or has one of the last descriptors, so that only monitoring may
  // use it.
  bool is_spare() const;
  // Both do nothing if the connection is already in that state, or was evicted.
  void MarkBusy();
  void MarkIdle();

 private:
  const std::shared_ptr<ConnectionLimiter> limiter_;
  const std::unique_ptr<Entry> entry_;
};

}  // namespace firn::net
