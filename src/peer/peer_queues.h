// SPDX-License-Identifier: Apache-2.0
// Per-peer send queues, and the writers that drain them. Thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "base/mutex.h"
#include "base/node_id.h"
#include "peer/send_queue.h"
#include "replica/types/peer_message.h"

namespace firn {

class FrameWriter;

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
    bool is_first_loss = false;  // Since TakeLosses, so the transport's thread must be woken.
    std::shared_ptr<FrameWriter> writer{};  // The one to flush. Null without a connection.
  };
  // Each is null unless its connection is open.
  struct Writers {
    std::shared_ptr<FrameWriter> data;
    std::shared_ptr<FrameWriter> control;
  };

  // A peer has a queue while it is a member or has a link. So a new member has one before the
  // transport's thread dials it, and a removed one keeps it while it stays connected.
  void SetMembers(std::set<NodeId> members) FIRN_EXCLUDES(mutex_);
  void SetLinked(std::set<NodeId> linked) FIRN_EXCLUDES(mutex_);
  PushResult Add(Push push) FIRN_EXCLUDES(mutex_);
  // Returns the peers for which Add has rejected a frame since the last call, except for bulk
  // frames.
  std::set<NodeId> TakeLosses() FIRN_EXCLUDES(mutex_);
  void SetWriters(NodeId peer, Writers writers) FIRN_EXCLUDES(mutex_);

  // As in SendQueue. No-ops for an unknown peer.
  void Take(NodeId peer, SendClasses classes, std::size_t bytes, std::deque<std::string>& frames)
      FIRN_EXCLUDES(mutex_);
  std::size_t Clear(NodeId peer) FIRN_EXCLUDES(mutex_);

 private:
  struct Peer {
    SendQueue queue;
    Writers writers{};
  };

  void ReconcileQueues() FIRN_REQUIRES(mutex_);

  const SendQueueLimits limits_;
  Mutex mutex_;
  std::set<NodeId> members_ FIRN_GUARDED_BY(mutex_);
  std::set<NodeId> linked_ FIRN_GUARDED_BY(mutex_);
  std::map<NodeId, Peer> peers_ FIRN_GUARDED_BY(mutex_);
  std::set<NodeId> losses_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
