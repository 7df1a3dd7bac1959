// SPDX-License-Identifier: Apache-2.0
//
// Repairs a running node's store and log (docs/internals/repair.md). Each goes through these
// states:
//
//   from               event                                       to
//   kIntact            the scrub or a reader finds damage          kDamaged
//   kDamaged           a compaction drops the damaged table        kIntact
//   kIntact            the object of a cold table stays lost       kDamaged
//   kDamaged           the table is healed, or its object is back  kIntact
//   kIntact, kDamaged  the next entry cannot be applied            kBroken
//   (start)            the store does not open                     kBlank
//   any                the store is replaced, or the log reopened  kIntact
//
// The driver reports events, and asks what the states allow. Runs on the driver's thread.
#pragma once

#include <cstdint>
#include <optional>

#include "firn/result.h"
#include "raft/raft.h"
#include "replica/applier.h"
#include "replica/log_read_ahead.h"
#include "replica/log_scrubber.h"
#include "replica/node/driver_context.h"
#include "replica/node/node_parts.h"
#include "replica/snapshot/checkpoint_source.h"
#include "replica/snapshot/checkpoint_transfer.h"
#include "replica/snapshot/store_repair.h"
#include "replica/store_replacer.h"
#include "replica/types/replica_status.h"

namespace firn {

enum class RepairState : std::uint8_t {
  kIntact,
  kDamaged,  // The node still applies entries.
  kBroken,   // It applies none.
  kBlank,    // The store did not open. An empty one stands in for it, with a log only in memory.
};

class NodeRepair {
 public:
  // All must outlive the repair.
  struct Setup {
    const DriverContext& context;
    NodeParts& node;
    LogScrubber& scrubber;
    LogReadAhead& reader;
    StoreReplacer& replacer;
    CheckpointSource& source;
    Applier& applier;
  };
  explicit NodeRepair(const Setup& setup);

  // Events. An error is one that no repair can fix, and stops the node.
  Result<void> Tick(const Raft& raft);
  // Takes the result of applying entries or of starting a flush.
  Result<void> CheckStore(const Result<void>& result, const Raft& raft);
  Result<void> OnEntryUnreadable(const Error& error);
  // Raft does not need the store that has been fetched, but it may replace a damaged one.
  void OnSpareStore(const Raft& raft);
  void OnStoreReplaced();

  // Each returns false if the message belongs to a transfer. An offer includes `newest_change`.
  bool ReceiveRequest(NodeId from, const FetchRequest& request, const Raft& raft,
                      LogIndex newest_change);
  bool ReceiveOffer(NodeId from, const Chunk& chunk, Term durable_term);

  // Call once a tick. See LogScrubber::Tick.
  Result<void> ScrubLog(WalNumber min_live);
  bool IsLogReopenDue(const Raft& raft) const;
  // Requires that nothing writes to the log or applies it. If true, Raft must be restarted.
  Result<bool> ReopenLog(const Raft& raft);

  bool is_intact() const { return !store_.damage && !log_.damage; }
  bool is_blank() const { return store_.state == RepairState::kBlank; }
  bool is_store_broken() const { return store_.state >= RepairState::kBroken; }
  bool may_apply() const { return !is_store_broken() && log_.state != RepairState::kBroken; }
  bool MayAppend() const;
  // A replacement store may need the entries since it was offered.
  bool NeedsAllEntries() const;
  // Whether the peer has recently asked for another store.
  bool IsDamaged(NodeId peer) const { return offers_.IsDamaged(peer); }

  // These name the file.
  const std::optional<Error>& store_damage() const { return store_.damage; }
  const std::optional<Error>& log_damage() const { return log_.damage; }
  const RepairHistory& store_repairs() const { return store_repairs_; }

 private:
  struct Part {
    RepairState state = RepairState::kIntact;
    std::optional<Error> damage{};  // In every other state.
    std::uint64_t damaged_at = 0;   // A tick.
  };

  // Only a repair leads back to an earlier state.
  void Degrade(Part& part, RepairState state, const Error& damage) const;
  void WatchColdTables(const Raft& raft);
  Engine& engine() const { return setup_.node.machine->engine(); }

  const Setup setup_;
  Part store_;
  Part log_;
  std::optional<Error> lost_table_;
  StoreRepair offers_{setup_.context};
  RepairHistory store_repairs_;
  std::uint64_t ticks_ = 0;
  std::uint64_t next_reopen_ = 0;    // A tick.
  std::uint64_t log_bytes_max_ = 0;  // While NeedsAllEntries.
  LogIndex unreadable_seen_;         // The last unreadable entry at the last tick.
};

}  // namespace firn
