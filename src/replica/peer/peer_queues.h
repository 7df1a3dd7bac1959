// SPDX-License-Identifier: Apache-2.0
// Per-peer send queues between the sending thread and the transport's thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "db/engine_setup.h"
#include "raft/types.h"
#include "replica/peer_message.h"

namespace firn {

// --- Send queue.
//
// Encoded frames for one peer. Raft frames, which are few and small, go before forwarded commands
// and checkpoint chunks. Each class has its own byte limit, above which frames are rejected and
// senders must retry. An empty class accepts a frame of any size. Not thread-safe.

enum class SendClass : std::uint8_t { kUrgent = 0, kBulk = 1 };

SendClass ClassOf(PeerMessageKind kind);

struct SendQueueLimits {
  std::size_t urgent_bytes_max = 0;
  std::size_t bulk_bytes_max = 0;
};

class SendQueue {
 public:
  explicit SendQueue(const SendQueueLimits& limits) : limits_(limits) {}

  // Returns false if the class is full.
  bool Push(SendClass send_class, std::string frame);

  // Appends frames to `frames`, urgent ones first, until they total `bytes` or the queue is empty.
  // Returns the bytes moved.
  std::size_t Take(std::size_t bytes, std::deque<std::string>& frames);

  // Returns the number of frames dropped.
  std::size_t Clear();

  bool empty() const { return urgent_.frames.empty() && bulk_.frames.empty(); }
  std::size_t bytes() const { return urgent_.bytes + bulk_.bytes; }

 private:
  struct Part {
    std::deque<std::string> frames;
    std::size_t bytes = 0;
  };

  SendQueueLimits limits_;
  Part urgent_;
  Part bulk_;
};

// --- The queues of all peers. Thread-safe.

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
    bool has_lost = false;  // An urgent frame was dropped.
  };

  // Set the valid destinations: members and known non-members. All other queues are discarded.
  void SetMembers(std::set<NodeId> members) FIRN_EXCLUDES(mutex_);
  void SetNonMembers(std::set<NodeId> non_members) FIRN_EXCLUDES(mutex_);
  PushResult Add(Push push) FIRN_EXCLUDES(mutex_);
  // Returns the peers passed to Add since the last call, even if the frame was rejected.
  std::vector<Touched> TakeTouched() FIRN_EXCLUDES(mutex_);

  // As in SendQueue. No-ops for an unknown peer.
  void Take(NodeId peer, std::size_t bytes, std::deque<std::string>& frames) FIRN_EXCLUDES(mutex_);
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
  std::set<NodeId> non_members_ FIRN_GUARDED_BY(mutex_);
  std::map<NodeId, Peer> peers_ FIRN_GUARDED_BY(mutex_);
  bool is_touched_ FIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace firn
