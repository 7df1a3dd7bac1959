// SPDX-License-Identifier: Apache-2.0
//
// The queues of all peers, between the thread that sends and the thread of the wire. Thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "replica/requests.h"

namespace firn {

// --- Send queue.
//
// What waits to be sent to one peer: frames, ready for the wire. Those of Raft go first, and are
// few and small; what moves clients' commands and checkpoints goes after them. Each class has a
// bound in bytes of its own, above which frames are refused: whoever needs them asks again. A frame
// that finds its class empty is always taken, so that none is too large for its queue. Not
// thread-safe.

enum class SendClass : std::uint8_t { kUrgent = 0, kBulk = 1 };

SendClass ClassOf(PeerMessageKind kind);

struct SendQueueLimits {
  std::size_t urgent_bytes_max = 0;
  std::size_t bulk_bytes_max = 0;
};

class SendQueue {
 public:
  explicit SendQueue(const SendQueueLimits& limits) : limits_(limits) {}

  // False: there is no room.
  bool Push(SendClass send_class, std::string frame);

  // Moves frames to the end of `frames`, urgent ones first, until they are `bytes` or more or none
  // is left. Returns how many bytes were moved.
  std::size_t Take(std::size_t bytes, std::deque<std::string>& frames);

  // Forgets everything. Returns how many frames that were.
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

// --- Peer queues.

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
    bool is_first = false;  // Since the last TakeTouched: whoever calls that has to be told.
  };
  struct Touched {
    NodeId peer;
    bool has_lost = false;  // An urgent frame found no room.
  };

  // Who can be sent to: members, and others that happen to be known. Queues of all others are
  // forgotten with what is in them.
  void SetMembers(std::set<NodeId> members) FIRN_EXCLUDES(mutex_);
  void SetStrangers(std::set<NodeId> strangers) FIRN_EXCLUDES(mutex_);
  PushResult Add(Push push) FIRN_EXCLUDES(mutex_);
  // The peers to whom something was added since the last call, taken or not.
  std::vector<Touched> TakeTouched() FIRN_EXCLUDES(mutex_);

  // As in SendQueue; nothing for a peer that is not known.
  void Take(NodeId peer, std::size_t bytes, std::deque<std::string>& frames) FIRN_EXCLUDES(mutex_);
  std::size_t Clear(NodeId peer) FIRN_EXCLUDES(mutex_);

 private:
  struct Peer {
    SendQueue queue;
    bool is_touched = false;
    bool has_lost = false;
  };

  void FitPeers() FIRN_REQUIRES(mutex_);

  const SendQueueLimits limits_;
  Mutex mutex_;
  std::set<NodeId> members_ FIRN_GUARDED_BY(mutex_);
  std::set<NodeId> strangers_ FIRN_GUARDED_BY(mutex_);
  std::map<NodeId, Peer> peers_ FIRN_GUARDED_BY(mutex_);
  bool is_touched_ FIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace firn
