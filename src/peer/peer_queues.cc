// SPDX-License-Identifier: Apache-2.0
#include "peer/peer_queues.h"

#include <utility>

namespace firn {

void PeerQueues::SetMembers(std::set<NodeId> members) {
  MutexLock lock(mutex_);
  members_ = std::move(members);
  ReconcileQueues();
}

void PeerQueues::SetLinked(std::set<NodeId> linked) {
  MutexLock lock(mutex_);
  linked_ = std::move(linked);
  ReconcileQueues();
}

void PeerQueues::ReconcileQueues() {
  std::erase_if(peers_, [&](const auto& entry) FIRN_REQUIRES(mutex_) {
    return !members_.contains(entry.first) && !linked_.contains(entry.first);
  });
  for (const std::set<NodeId>* peers : {&members_, &linked_}) {
    for (const NodeId peer : *peers) {
      peers_.try_emplace(peer, Peer{.queue = SendQueue(limits_)});
    }
  }
}

PeerQueues::PushResult PeerQueues::Add(Push push) {
  MutexLock lock(mutex_);
  const auto found = peers_.find(push.to);
  if (found == peers_.end()) {
    return {.pushed = Pushed::kUnknownPeer};
  }
  Peer& peer = found->second;
  if (peer.queue.Push(push.send_class, std::move(push.frame))) {
    const bool uses_control = push.send_class == SendClass::kControl && peer.writers.control;
    return {.pushed = Pushed::kTaken,
            .writer = uses_control ? peer.writers.control : peer.writers.data};
  }
  const bool is_new_loss = push.send_class < SendClass::kBulk && losses_.insert(push.to).second;
  return {.pushed = Pushed::kFull, .is_first_loss = is_new_loss && losses_.size() == 1};
}

std::set<NodeId> PeerQueues::TakeLosses() {
  MutexLock lock(mutex_);
  return std::exchange(losses_, {});
}

void PeerQueues::SetWriters(NodeId peer, Writers writers) {
  MutexLock lock(mutex_);
  if (const auto found = peers_.find(peer); found != peers_.end()) {
    found->second.writers = std::move(writers);
  }
}

void PeerQueues::Take(NodeId peer, SendClasses classes, std::size_t bytes,
                      std::deque<std::string>& frames) {
  MutexLock lock(mutex_);
  const auto found = peers_.find(peer);
  if (found != peers_.end()) {
    found->second.queue.Take(classes, bytes, frames);
  }
}

std::size_t PeerQueues::Clear(NodeId peer) {
  MutexLock lock(mutex_);
  const auto found = peers_.find(peer);
  return found == peers_.end() ? 0 : found->second.queue.Clear();
}

}  // namespace firn
