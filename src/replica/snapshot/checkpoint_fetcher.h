// SPDX-License-Identifier: Apache-2.0
// Downloads the checkpoint named by a snapshot message and prepares it to replace the current
// store. Until then the node is unchanged and Raft has not seen the message. Chunks are
// checksummed, requested in order with several in flight, and retried if lost. The finished store
// is opened and verified. Tables from an earlier, unfinished fetch are reused; after a restart they
// are found by scanning unreferenced stores.
//
// Tables that would break the node's local limit are borrowed instead, if the sender lends them
// (replica/loan_keeper.h). The store then has only cold tables, and is not read in full.
//
// Not thread-safe. File I/O runs on a lane.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "archive/format/object_list.h"
#include "firn/result.h"
#include "replica/node/driver_context.h"
#include "replica/node/lane_task.h"
#include "replica/snapshot/checkpoint_transfer.h"
#include "replica/state/state_machine.h"
#include "replica/types/lanes.h"

namespace firn {

class CheckpointFetcher {
 public:
  // A store that holds the state of the snapshot.
  struct Fetched {
    NodeId from;
    std::uint64_t checkpoint = 0;
    std::string message;      // The snapshot message to pass to Raft.
    std::uint64_t store = 0;  // Its number.
    std::unique_ptr<StateMachine> machine;
  };

  // `exceeds_limit` says whether tables of that size would break the local limit.
  CheckpointFetcher(const DriverContext& context, std::uint64_t first_store,
                    std::function<bool(std::uint64_t)> exceeds_limit);
  ~CheckpointFetcher();

  // Handles a snapshot message. During a fetch, a message for the same checkpoint replaces the
  // original. One from a newer term aborts the fetch and is rejected, which makes that leader
  // resend it at once. Any other is dropped.
  void Begin(NodeId from, Term term, std::string message, const StateSnapshot& state);
  void Receive(NodeId from, const Chunk& chunk);
  void Tick();
  // Processes finished I/O. The caller must install a returned store or discard it, and then call
  // Report.
  std::optional<Fetched> Turn();
  // Tells the sender whether its checkpoint was installed.
  void Report(NodeId to, std::uint64_t checkpoint, bool is_installed);
  // Aborts the fetch and removes all leftovers, to free disk space for the log.
  void FreeDiskSpace();

  // The index of the snapshot on offer, if that is too large for the free disk space.
  std::optional<LogIndex> oversized_snapshot() const { return oversized_snapshot_; }
  bool is_fetching() const { return fetch_ != nullptr; }

 private:
  struct Fetch;
  struct ReusableFile {
    std::string path;
    ListedFile file;
  };
  using ReusableFiles = std::map<std::string, ReusableFile>;  // By name.

  bool is_busy() const;
  void Request(const std::string& file, std::uint64_t offset);
  void RequestChunks();
  void RequestEcho();
  void Advance();
  void ConsiderLoan();
  void SettleLoan(Result<ObjectList> loan);
  void WarnOnce(const std::string& cause, const std::string& text);
  void MakeStore();
  bool IsReusable(const ListedFile& file) const;
  void Abandon();
  void DropReusable();
  // These run on the lane.
  ReusableFiles FindReusable(const std::vector<std::uint64_t>& stores) const;
  Result<void> WriteChunks(const std::vector<std::string>& chunks) const;
  Result<std::unique_ptr<StateMachine>> OpenAndVerify() const;

  const DriverContext& context_;
  const std::function<bool(std::uint64_t)> exceeds_limit_;
  std::uint64_t loans_ = context_.config.boot;  // The last id used.
  std::string loan_failure_;                    // The last cause that has been reported.
  std::uint64_t loan_pause_ticks_ = 0;          // Until the next request.
  bool skips_loan_ = false;                     // In the next fetch.
  std::uint64_t stores_ = 0;                    // The next store's number.
  std::uint64_t next_echo_ = FetchRequest::kFirstEcho;
  std::unique_ptr<Fetch> fetch_;
  // Files from earlier fetches, and the stores that hold them.
  ReusableFiles reusable_;
  std::vector<std::uint64_t> leftover_stores_;
  std::uint64_t unneeded_ticks_ = 0;  // Since a fetch was last active.
  std::optional<LogIndex> oversized_snapshot_;
  LaneTask<ReusableFiles> scanning_{context_, kWholeStoreLane};
  LaneTask<Result<void>> writing_{context_, kWholeStoreLane};
  LaneTask<Result<std::unique_ptr<StateMachine>>> preparing_{context_, kWholeStoreLane};
};

}  // namespace firn
