// SPDX-License-Identifier: Apache-2.0
#include "net/connection_limiter.h"

#include "limits/limit.h"
#include "net/socket_address.h"

namespace firn::net {

std::unique_ptr<ConnectionLimiter::Slot> ConnectionLimiter::Admit(Newcomer newcomer) {
  std::string network = NetworkOf(newcomer.address);
  auto entry = std::make_unique<Entry>(
      Entry{.newcomer = std::move(newcomer), .network = std::move(network)});
  Evictions evictions;
  bool is_admitted = false;
  {
    MutexLock lock(mutex_);
    is_admitted = Place(*entry, evictions);
  }
  for (const std::function<void()>& evict : evictions) {
    evict();
  }
  return is_admitted ? std::make_unique<Slot>(shared_from_this(), std::move(entry)) : nullptr;
}

bool ConnectionLimiter::Place(Entry& entry, Evictions& evictions) {
  if (entry.newcomer.is_spare || !HasRoomFor(entry.network)) {
    NoteLimitReached(entry.newcomer.is_spare ? Limit::kDescriptors : Limit::kConnections);
    const bool has_room = MakeRoomFor(entry, evictions);
    entry.is_beyond_limits = entry.newcomer.is_spare || !has_room;
  }
  if ((entry.is_beyond_limits && spares_ >= policy_.spares) ||
      !AcquireDescriptor(entry, evictions)) {
    return false;
  }
  entry.client = &clients_[entry.network];
  ++entry.client->connections;
  ++connections_;
  spares_ += entry.is_beyond_limits ? 1 : 0;
  Enqueue(entry);
  return true;
}

// Null unless the client is at its limit.
const ConnectionLimiter::Client* ConnectionLimiter::FullClient(const std::string& network) const {
  const auto found = clients_.find(network);
  const bool is_full = found != clients_.end() && found->second.connections >= policy_.per_client;
  return is_full ? &found->second : nullptr;
}

bool ConnectionLimiter::HasRoomFor(const std::string& network) const {
  return connections_ < policy_.total && FullClient(network) == nullptr;
}

// Returns whether the newcomer now has a place within the limits.
bool ConnectionLimiter::MakeRoomFor(const Entry& entry, Evictions& evictions) {
  if (!entry.newcomer.may_evict) {
    return false;
  }
  if (policy_.grace) {
    const std::chrono::nanoseconds overdue = policy_.grace->clock.Now() - policy_.grace->period;
    while (!idle_.empty() && idle_.begin()->second->idle_since <= overdue) {
      Evict(*idle_.begin()->second, evictions);
    }
    return HasRoomFor(entry.network);
  }
  const Client* full = FullClient(entry.network);
  const IdleQueue& candidates = full != nullptr ? full->idle : idle_;
  if (candidates.empty()) {
    return false;
  }
  Entry& victim = *candidates.begin()->second;
  Evict(victim, evictions);
  return !victim.is_beyond_limits;  // The newcomer inherits the victim's place.
}

// An evicted connection frees its descriptor only later, in time for the client's next attempt.
bool ConnectionLimiter::AcquireDescriptor(Entry& entry, Evictions& evictions) {
  const PortDescriptors& pools = policy_.descriptors;
  const auto acquire = [&entry](const std::shared_ptr<DescriptorPool>& pool) {
    entry.pool = pool != nullptr && pool->TryAcquire() ? pool : nullptr;
    return entry.pool != nullptr;
  };
  if (pools.common == nullptr || acquire(pools.own) || acquire(pools.common)) {
    return true;
  }
  NoteLimitReached(Limit::kDescriptors);
  MakeRoomFor(entry, evictions);
  return acquire(pools.spare);
}

void ConnectionLimiter::Evict(Entry& victim, Evictions& evictions) {
  evictions.push_back(std::move(victim.newcomer.evict));
  Remove(victim);
}

void ConnectionLimiter::Enqueue(Entry& entry) {
  if (entry.client == nullptr || entry.idle_key) {
    return;
  }
  entry.idle_key = IdleKey(entry.newcomer.rank, next_turn_++);
  if (policy_.grace) {
    entry.idle_since = policy_.grace->clock.Now();
  }
  idle_.emplace(*entry.idle_key, &entry);
  entry.client->idle.emplace(*entry.idle_key, &entry);
}

void ConnectionLimiter::Dequeue(Entry& entry) {
  if (entry.idle_key) {
    idle_.erase(*entry.idle_key);
    entry.client->idle.erase(*entry.idle_key);
    entry.idle_key.reset();
  }
}

void ConnectionLimiter::Remove(Entry& entry) {
  if (entry.client == nullptr) {
    return;
  }
  Dequeue(entry);
  --connections_;
  spares_ -= entry.is_beyond_limits ? 1 : 0;
  if (--entry.client->connections == 0) {
    clients_.erase(entry.network);
  }
  entry.client = nullptr;
}

ConnectionLimiter::Slot::~Slot() {
  MutexLock lock(limiter_->mutex_);
  limiter_->Remove(*entry_);
  if (entry_->pool != nullptr) {
    entry_->pool->Release();
  }
}

bool ConnectionLimiter::Slot::is_spare() const {
  return entry_->is_beyond_limits ||
         (entry_->pool != nullptr && entry_->pool == limiter_->policy_.descriptors.spare);
}

void ConnectionLimiter::Slot::MarkBusy() {
  MutexLock lock(limiter_->mutex_);
  limiter_->Dequeue(*entry_);
}

void ConnectionLimiter::Slot::MarkIdle() {
  MutexLock lock(limiter_->mutex_);
  limiter_->Enqueue(*entry_);
}

}  // namespace firn::net
