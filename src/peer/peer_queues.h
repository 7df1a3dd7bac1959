// SPDX-License-Identifier: Apache-2.0
// Per-peer send queues between the sending thread and the transport's thread. Thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "base/node_id.h"
#include "peer/send_queue.h"
#include "replica/types/peer_message.h"

namespace firn {

class PeerQueues {
 public:
  explicit PeerQueues(const SendQueueLimits& limits) : limits_(limits) {}

  enum class Pushed : std::uint8_t { kTaken, kUnknownPeer, kFull };
  struct Push {
    NodeId to;
    SendClass send_class{};
    std::string frame;
  };
  struct PushResult {
    Pushed pushed{};
    bool is_first = false;  // First push since TakeTouched, so the consumer must be woken.
  };
  struct Touched {
    NodeId peer;
    bool has_lost = false;  // A frame other than a bulk one was dropped.
  };

  // A peer has a queue while it is a member or has a link. So a new member has one before the
  // transport's thread dials it, and a removed one keeps it while it stays connected.
  void SetMembers(std::set<NodeId> members) FIRN_EXCLUDES(mutex_);
  void SetLinked(std::set<NodeId> linked) FIRN_EXCLUDES(mutex_);
  PushResult Add(Push push) FIRN_EXCLUDES(mutex_);
  // Returns the peers passed to Add since the last call, even if the frame was rejected.
  std::vector<Touched> TakeTouched() FIRN_EXCLUDES(mutex_);

  // As in SendQueue. No-ops for an unknown peer.
  void Take(NodeId peer, SendClasses classes, std::size_t bytes, std::deque<std::string>& frames)
      FIRN_EXCLUDES(mutex_);
  std::size_t Clear(NodeId peer) FIRN_EXCLUDES(mutex_);

 private:
  struct Peer {
    SendQueue queue;
    bool is_touched = false;
    bool has_lost = false;
  };

  void ReconcileQueues() FIRN_REQUIRES(mutex_);

  const SendQueueLimits limits_;
  Mutex mutex_;
  std::set<NodeId> members_ FIRN_GUARDED_BY(mutex_);
  std::set<NodeId> linked_ FIRN_GUARDED_BY(mutex_);
  std::map<NodeId, Peer> peers_ FIRN_GUARDED_BY(mutex_);
  bool is_touched_ FIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace firn
