// SPDX-License-Identifier: Apache-2.0
// Downloads the checkpoint named by a snapshot message and prepares it to replace the current
// store. Until then the node is unchanged and Raft has not seen the message. Chunks are
// checksummed, requested in order with several in flight, and retried if lost. The finished store
// is opened and verified. Tables from an earlier, unfinished fetch are reused; after a restart they
// are found by scanning unreferenced stores.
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

#include "raft/raft.h"
#include "replica/checkpoint_source.h"
#include "replica/lane_task.h"
#include "replica/node_directory.h"
#include "replica/requests.h"

namespace firn {

class CheckpointFetcher {
 public:
  struct Setup {
    const NodeSetup& node;  // Outlives the fetcher.
    PeerSender& peers;
    std::uint64_t first_store = 0;      // Stores are numbered from here.
    std::uint64_t resend_ticks = 10;    // Retry interval for missing chunks.
    std::uint64_t timeout_ticks = 200;  // The fetch aborts after this long without a chunk.
    std::uint64_t kept_ticks = 1'200;   // Unused leftovers of a fetch expire after this long.
    std::function<void()> wake;
  };
  // A store that holds the state of the snapshot.
  struct Fetched {
    NodeId from;
    std::uint64_t checkpoint = 0;
    std::string message;  // The snapshot message to pass to Raft.
    StateSnapshot state;
    std::uint64_t store = 0;  // Its number.
    std::unique_ptr<StateMachine> machine;
  };

  explicit CheckpointFetcher(Setup setup);
  ~CheckpointFetcher();

  // Handles a snapshot message. During a fetch, a message for the same checkpoint replaces the
  // original. One from a newer term aborts the fetch and is rejected, which makes that leader
  // resend it at once. Any other is dropped.
  void Begin(NodeId from, Term term, std::string message, const StateSnapshot& state);
  void Receive(NodeId from, const Chunk& chunk);
  void Tick();
  // Processes finished I/O. The caller must install a returned store or report it as unwanted.
  std::optional<Fetched> Turn();
  // Raft ignored the snapshot.
  void ReportUnwanted(const Fetched& fetched) { Report(fetched.from, fetched.checkpoint, false); }
  void ReportInstalled(const Fetched& fetched) { Report(fetched.from, fetched.checkpoint, true); }
  // Aborts the fetch and removes all leftovers, to free disk space for the log.
  void MakeRoom();
  // Removes a store that is no longer in use.
  void Remove(std::uint64_t store);

  bool is_fetching() const { return fetch_ != nullptr; }
  // Whether the offered snapshot is too large for the free disk space.
  bool lacks_space() const { return lacks_space_; }

 private:
  struct Fetch;
  struct Kept {
    std::string path;
    std::uint64_t size = 0;
    std::uint32_t mark = 0;
  };
  using KeptFiles = std::map<std::string, Kept>;  // By name.

  bool is_busy() const {
    return writing_.is_in_flight() || preparing_.is_in_flight() || looking_.is_in_flight();
  }
  void LookForKept();
  void Ask();
  void TakeListing(bool is_whole);
  void GoOn();
  void MakeStore();
  std::uint64_t BytesNeeded() const;
  bool IsKept(const ListedFile& file) const;
  void EndFile();
  void Prepare();
  Fetched Finish(std::unique_ptr<StateMachine> machine);
  void GiveUp();
  void Abandon();
  void ForgetKept();
  void Report(NodeId to, std::uint64_t checkpoint, bool is_in_place);
  void RemoveUnused();

  const Setup setup_;
  std::uint64_t stores_ = 0;
  std::unique_ptr<Fetch> fetch_;
  // Files from earlier fetches, and the stores that hold them.
  KeptFiles kept_;
  std::vector<std::uint64_t> kept_stores_;
  std::uint64_t unneeded_ticks_ = 0;  // Since a fetch was last active.
  bool lacks_space_ = false;
  bool has_looked_ = false;  // For leftovers from before the restart.
  std::vector<std::uint64_t> to_remove_;
  LaneTask<KeptFiles> looking_;
  LaneTask<Result<void>> writing_;
  LaneTask<Result<std::unique_ptr<StateMachine>>> preparing_;
  LaneTask<Result<void>> removing_;
};

}  // namespace firn
