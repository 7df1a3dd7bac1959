// SPDX-License-Identifier: Apache-2.0
//
// Serves one checkpoint at a time to all peers. It is created on demand, and replaced when the log
// no longer continues from it or the membership has changed (a learner ignores a snapshot that does
// not list it, I-R5). Its tables are hard links, so it is cheap until compaction replaces them.
//
// The log after the checkpoint stays pinned until the peer has caught up or stops responding. A
// peer that fetches nothing is reported to Raft, which would otherwise wait forever. That peer may
// be verifying a large store, so it keeps its pin and gets the same checkpoint again.
//
// Not thread-safe. File I/O runs on lanes.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "db/engine.h"
#include "firn/result.h"
#include "raft/progress.h"
#include "replica/node/driver_context.h"
#include "replica/node/lane_task.h"
#include "replica/snapshot/checkpoint_files.h"
#include "replica/snapshot/checkpoint_transfer.h"
#include "replica/types/lanes.h"

namespace firn {

class CheckpointSource {
 public:
  explicit CheckpointSource(const DriverContext& context) : context_(context) {}

  // Returns a snapshot at or after `index_min`, or nothing while it is being created.
  std::optional<StateSnapshot> Get(const std::shared_ptr<Engine>& engine, LogIndex index_min);
  // Raft has sent the peer a snapshot message.
  void NoteSent(NodeId peer);
  void Receive(NodeId from, const FetchRequest& request);
  // Returns true if the report is for the peer's current transfer and must be passed to Raft.
  bool Receive(NodeId from, const Installed& installed);
  void NoteProgress(const std::vector<PeerProgress>& peers, LogIndex caught_up_at);

  // Returns the peers that timed out. The caller reports their snapshots to Raft as failed.
  std::vector<NodeId> Tick();
  // Sends the chunks that have been read.
  void Turn();

  // What a loan of the checkpoint needs. The engine may have been closed.
  struct Lendable {
    std::shared_ptr<Engine> engine;
    std::shared_ptr<const CheckpointFiles> files;
    const std::map<std::string, std::uint64_t>& sizes;  // Valid until the next call of any method.
  };
  // Returns nothing unless that checkpoint is the current one.
  std::optional<Lendable> Find(std::uint64_t checkpoint) const;
  // The peer has asked for a loan. If that is being served, it counts like a fetch of a chunk.
  void NoteBorrower(NodeId peer, bool is_served);
  // The checkpoint has a damaged file.
  void Distrust(std::uint64_t checkpoint);

  // A peer needs the entries after `index`.
  struct Pin {
    LogIndex index;
    std::uint64_t checkpoint_bytes = 0;  // What another snapshot would cost, roughly.
  };
  std::vector<Pin> pinned() const;
  // Whether the peer was offered a checkpoint and has not reported the outcome.
  bool IsAwaitedBy(NodeId peer) const {
    const auto transfer = transfers_.find(peer);
    return transfer != transfers_.end() && !transfer->second.is_reported;
  }

 private:
  struct Checkpoint {
    std::uint64_t id = 0;
    StateSnapshot state;
    std::string listing;
    std::map<std::string, std::uint64_t> sizes;  // By file name.
    std::uint64_t cost_bytes = 0;                // See Pin.
    std::weak_ptr<Engine> engine;
    std::shared_ptr<const CheckpointFiles> files;
  };
  struct Transfer {
    std::uint64_t checkpoint = 0;
    LogIndex index;           // The checkpoint's index, later the peer's match index.
    std::uint64_t bytes = 0;  // See Pin.
    bool is_borrower = false;
    bool is_deferred = false;        // It must wait for its loan, and so has nothing to lose yet.
    bool is_reported = false;        // As installed, or as abandoned.
    std::uint64_t idle_ticks = 0;    // Since the peer last fetched.
    std::uint64_t silent_ticks = 0;  // Since it last fetched or answered Raft.
  };
  struct QueuedRequest {
    NodeId from;
    FetchRequest request;

    friend bool operator==(const QueuedRequest&, const QueuedRequest&) = default;
  };

  std::string PathOf(std::uint64_t id) const;
  Result<Checkpoint> Create(const std::shared_ptr<Engine>& engine, std::uint64_t id) const;
  Result<std::string> ReadChunk(const CheckpointFiles& files, const FetchRequest& request,
                                std::uint64_t size) const;
  void DropCurrent();
  QueuedRequest TakeRequest();
  void StartReading(const FetchRequest& request);
  void SendChunk(NodeId to, const Chunk& chunk);

  const DriverContext& context_;
  const std::uint64_t timeout_ticks_ = 10 * context_.config.election_ticks;
  std::uint64_t ids_ = context_.config.boot;  // The last id used.
  std::optional<Checkpoint> current_;
  std::uint64_t unused_ticks_ = 0;
  std::optional<std::uint64_t> unreadable_ticks_;  // Since reads of the archive began to fail.
  std::map<NodeId, Transfer> transfers_;
  std::deque<QueuedRequest> requests_;
  NodeId requester_;  // Sender of the request being served.
  LaneTask<Result<Checkpoint>> creating_{context_, kWholeStoreLane};
  LaneTask<Result<Chunk>> reading_{context_, kWholeStoreLane};
  LaneTask<bool> verifying_{context_, kWholeStoreLane};
};

}  // namespace firn
