// SPDX-License-Identifier: Apache-2.0
//
// Whether and where peers are found, as the transport sees it, for whoever asks. Thread-safe.
#pragma once

#include <map>
#include <string>

#include "base/mutex.h"
#include "raft/types.h"

namespace firn {

struct PeerReach {
  // It has dialled this node and proved who it is, and that connection is open.
  bool is_heard = false;
  std::string advertised;  // Where it is by what it said then.
  std::string address;     // Where this node has dialled it, while that is open; empty: nowhere.

  bool is_there() const { return is_heard || !address.empty(); }

  friend bool operator==(const PeerReach&, const PeerReach&) = default;
};

class ReachTable {
 public:
  PeerReach Of(NodeId peer) const FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    const auto found = peers_.find(peer);
    return found == peers_.end() ? PeerReach{} : found->second;
  }
  template <typename Change>
  void Update(NodeId peer, const Change& change) FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    change(peers_[peer]);
    if (!peers_[peer].is_there()) {
      peers_.erase(peer);
    }
  }

 private:
  mutable Mutex mutex_;
  std::map<NodeId, PeerReach> peers_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
