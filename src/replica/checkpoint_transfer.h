// SPDX-License-Identifier: Apache-2.0
// Snapshot transfer to peers that are too far behind for the log (Raft dissertation §5): the
// protocol's messages, the sending side and the fetching side.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "env/file_system.h"
#include "firn/result.h"
#include "replica/driver_context.h"
#include "replica/lanes.h"
#include "replica/node_directory.h"
#include "replica/requests.h"

namespace firn {

// --- Messages.
//
// Raft's snapshot message names a checkpoint of the sender's store. The receiver requests its files
// chunk by chunk and reports when they are installed. Requests are stateless and can be retried.

inline constexpr std::uint32_t kChunkBytesMax = 256 << 10;
inline constexpr std::uint64_t kListingBytesMax = std::uint64_t{4} << 20;
// A file's mark covers this many trailing bytes, which include a table's footer and random id.
inline constexpr std::uint64_t kMarkBytes = 4 << 10;

// A checkpoint file. Files with the same name, size and mark are identical, even across nodes.
struct ListedFile {
  std::string name;
  std::uint64_t size = 0;
  std::uint32_t mark = 0;  // CRC-32C of the last kMarkBytes.

  friend bool operator==(const ListedFile&, const ListedFile&) = default;
};
std::string Encode(const std::vector<ListedFile>& listing);
// kCorruption if the listing is malformed or a name is not a plain file name.
Result<std::vector<ListedFile>> DecodeListing(std::string_view bytes);

// Fails with kIo.
Result<std::vector<ListedFile>> ListFiles(FileSystem& files, const std::string& directory);
// Reads `length` bytes at `offset`, or fewer at the end of the file. kIo.
Result<std::string> ReadPart(const ReadableFile& file, std::uint64_t offset, std::uint64_t length);

// Requests a chunk of a file, or of the listing if `file` is empty.
struct FetchRequest {
  std::uint64_t checkpoint = 0;
  std::string file;
  std::uint64_t offset = 0;

  friend bool operator==(const FetchRequest&, const FetchRequest&) = default;
};
std::string Encode(const FetchRequest& request);
Result<FetchRequest> DecodeFetchRequest(std::string_view bytes);

// The reply to a FetchRequest, with at most kChunkBytesMax bytes.
struct Chunk {
  FetchRequest request;
  bool is_gone = false;  // The sender does not have the checkpoint.
  std::string bytes;

  friend bool operator==(const Chunk&, const Chunk&) = default;
};
std::string Encode(const Chunk& chunk);
// kCorruption if the chunk is malformed or fails its checksum.
Result<Chunk> DecodeChunk(std::string_view bytes);

// The receiver's report on whether it installed a checkpoint.
struct Installed {
  std::uint64_t checkpoint = 0;
  bool is_in_place = false;
  bool is_damaged = false;  // The files arrived, but failed verification.

  friend bool operator==(const Installed&, const Installed&) = default;
};
std::string Encode(const Installed& installed);
Result<Installed> DecodeInstalled(std::string_view bytes);

// The data of a Raft snapshot is the id of the sender's checkpoint.
std::string EncodeCheckpointId(std::uint64_t id);
// kCorruption.
Result<std::uint64_t> DecodeCheckpointId(std::string_view bytes);

// --- Checkpoint source.
//
// Serves one checkpoint at a time to all peers. It is created on demand, and replaced when the log
// no longer continues from it or the membership has changed (a learner ignores a snapshot that does
// not list it, I-R5). Its tables are hard links, so it is cheap until compaction replaces them.
//
// The log after the checkpoint stays pinned until the peer has caught up. A silent peer times out
// and is reported to Raft, which would otherwise wait forever. Not thread-safe. File I/O runs on
// lanes.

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

  // Entries after this index must be kept. Empty if no peer needs any.
  std::optional<LogIndex> pinned() const;
  // Whether the peer was offered a checkpoint and has not reported it installed.
  bool IsAwaitedBy(NodeId peer) const {
    const auto transfer = transfers_.find(peer);
    return transfer != transfers_.end() && !transfer->second.is_in_place;
  }

 private:
  struct Checkpoint {
    std::uint64_t id = 0;
    StateSnapshot state;
    std::string listing;
    std::map<std::string, std::uint64_t> sizes;  // By file name.
    std::weak_ptr<Engine> engine;
  };
  struct Transfer {
    std::uint64_t checkpoint = 0;
    LogIndex index;  // The checkpoint's index, later the peer's match index.
    bool is_in_place = false;
    std::uint64_t idle_ticks = 0;
  };
  struct QueuedRequest {
    NodeId from;
    FetchRequest request;
  };

  std::string PathOf(std::uint64_t id) const;
  Result<Checkpoint> Create(const std::shared_ptr<Engine>& engine, std::uint64_t id) const;
  Result<std::string> ReadChunk(const FetchRequest& request, std::uint64_t size) const;
  void DropCurrent();
  void Distrust(std::uint64_t checkpoint);
  void SendChunk(NodeId to, const Chunk& chunk);

  const DriverContext& context_;
  const std::uint64_t timeout_ticks_ = 10 * context_.config.election_ticks;
  std::uint64_t ids_ = context_.config.boot;  // The last id used.
  std::optional<Checkpoint> current_;
  std::uint64_t unused_ticks_ = 0;
  std::map<NodeId, Transfer> transfers_;
  std::deque<QueuedRequest> requests_;
  NodeId requester_;  // Sender of the request being served.
  LaneTask<Result<Checkpoint>> creating_{context_, kTransferLane};
  LaneTask<Chunk> reading_{context_, kTransferLane};
  LaneTask<bool> verifying_{context_, kTransferLane};
};

// --- Fetching.
// Downloads the checkpoint named by a snapshot message and prepares it to replace the current
// store. Until then the node is unchanged and Raft has not seen the message. Chunks are
// checksummed, requested in order with several in flight, and retried if lost. The finished store
// is opened and verified. Tables from an earlier, unfinished fetch are reused; after a restart they
// are found by scanning unreferenced stores.
//
// Not thread-safe. File I/O runs on a lane.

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

  explicit CheckpointFetcher(const DriverContext& context, std::uint64_t first_store);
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

  // Whether the offered snapshot is too large for the free disk space.
  bool lacks_space() const { return lacks_space_; }
  bool is_fetching() const { return fetch_ != nullptr; }

 private:
  struct Fetch;
  struct ReusableFile {
    std::string path;
    ListedFile file;
  };
  using ReusableFiles = std::map<std::string, ReusableFile>;  // By name.

  bool is_busy() const {
    return writing_.is_in_flight() || preparing_.is_in_flight() || scanning_.is_in_flight();
  }
  void RequestChunks();
  void Advance();
  void MakeStore();
  bool IsReusable(const ListedFile& file) const;
  void Abandon();
  void DropReusable();
  // These run on the lane.
  ReusableFiles FindReusable(const std::vector<std::uint64_t>& stores) const;
  Result<void> WriteChunks(const std::vector<std::string>& chunks) const;
  Result<std::unique_ptr<StateMachine>> OpenAndVerify() const;

  const DriverContext& context_;
  std::uint64_t stores_ = 0;  // The next store's number.
  std::unique_ptr<Fetch> fetch_;
  // Files from earlier fetches, and the stores that hold them.
  ReusableFiles reusable_;
  std::vector<std::uint64_t> leftover_stores_;
  std::uint64_t unneeded_ticks_ = 0;  // Since a fetch was last active.
  bool lacks_space_ = false;
  LaneTask<ReusableFiles> scanning_{context_, kTransferLane};
  LaneTask<Result<void>> writing_{context_, kTransferLane};
  LaneTask<Result<std::unique_ptr<StateMachine>>> preparing_{context_, kTransferLane};
};

}  // namespace firn
