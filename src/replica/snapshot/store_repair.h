// SPDX-License-Identifier: Apache-2.0
// Finds a healthy member whose store can replace this node's damaged one. The node asks one member
// at a time for an offer, which is a Raft snapshot message that need not come from a leader. The
// fetch is that of any snapshot (checkpoint_fetcher.h). Requests also tell the others that this
// node is damaged, so that they do not hand it the leadership. Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>

#include "raft/message.h"
#include "replica/node/driver_context.h"
#include "replica/snapshot/checkpoint_transfer.h"

namespace firn {

class StoreRepair {
 public:
  explicit StoreRepair(const DriverContext& context) : context_(context) {}

  void Tick() { ++ticks_; }

  // The damaged side. Call at each tick while no fetch is running.
  void Ask(const Membership& membership, LogIndex index_min);
  // The offer in a chunk, which it points into, if there is a valid one.
  std::optional<RaftMessage> OfferIn(NodeId from, const Chunk& chunk) const;
  static bool IsOffer(const RaftMessage& message);

  // The healthy side. Returns the index that the offer must reach, if this requests one.
  std::optional<LogIndex> Receive(NodeId from, const FetchRequest& request);
  void Offer(NodeId to, Term term, const StateSnapshot& snapshot) const;
  bool IsDamaged(NodeId peer) const;

 private:
  const DriverContext& context_;
  std::uint64_t ticks_ = 0;
  std::uint64_t next_request_ = 0;  // A tick.
  std::uint64_t requests_ = 0;
  std::map<NodeId, std::uint64_t> asked_at_;  // The tick of each peer's last request.
};

}  // namespace firn
