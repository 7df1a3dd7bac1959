// SPDX-License-Identifier: Apache-2.0
//
// Gives peers that are too far behind a checkpoint of this node's store. There is one at a time: it
// is made when Raft first asks for it, serves all peers, and is made anew when it has become too
// old: when the log no longer continues it, or when the membership has changed since (a learner
// ignores a state that does not list it, I-R5). Its tables are hard links, so it costs little until
// compaction has replaced them.
//
// While a peer is served, the log after the checkpoint is kept, and then until the peer has caught
// up. A peer of which nothing is heard for a while is given up: Raft is told, or it would wait for
// ever. One thread, but for the file work, which lanes do.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "env/file_system.h"
#include "firn/result.h"
#include "raft/raft.h"
#include "replica/lane_task.h"
#include "replica/node_directory.h"
#include "replica/requests.h"

namespace firn {

// --- State transfer.
//
// How a node that is too far behind for the log gets the whole state (Raft dissertation §5): Raft's
// snapshot message names a checkpoint of the sender's store; the receiver asks for its files, part
// by part, and tells when they are in place. These are the messages of that conversation. Each
// question can be asked again: whoever answers keeps nothing about who asked.

inline constexpr std::uint32_t kChunkBytesMax = 256 << 10;
inline constexpr std::uint64_t kListingBytesMax = std::uint64_t{4} << 20;
// How much of a file's end its mark covers: the footer of a table, with its random id.
inline constexpr std::uint64_t kMarkBytes = 4 << 10;

// A file of a checkpoint. Files of one name, size and mark are the same, on whatever node.
struct ListedFile {
  std::string name;
  std::uint64_t size = 0;
  std::uint32_t mark = 0;  // CRC-32C of the last kMarkBytes.

  friend bool operator==(const ListedFile&, const ListedFile&) = default;
};
std::string Encode(const std::vector<ListedFile>& listing);
// kCorruption; also for names that are not of one file in a directory.
Result<std::vector<ListedFile>> DecodeListing(std::string_view bytes);

// The files that are in a directory. kIo.
Result<std::vector<ListedFile>> ListFiles(FileSystem& files, const std::string& directory);
// At most `length` bytes from the offset on: fewer where the file ends. kIo.
Result<std::string> ReadPart(const ReadableFile& file, std::uint64_t offset, std::uint64_t length);

// Asks for bytes of a file, or, without a name, of the listing.
struct FetchRequest {
  std::uint64_t checkpoint = 0;
  std::string file;
  std::uint64_t offset = 0;

  friend bool operator==(const FetchRequest&, const FetchRequest&) = default;
};
std::string Encode(const FetchRequest& request);
Result<FetchRequest> DecodeFetchRequest(std::string_view bytes);

// As many bytes as there are, at most kChunkBytesMax.
struct Chunk {
  FetchRequest request;
  bool is_gone = false;  // There is no such checkpoint here (any more).
  std::string bytes;

  friend bool operator==(const Chunk&, const Chunk&) = default;
};
std::string Encode(const Chunk& chunk);
// kCorruption, also when the checksum of the bytes is wrong.
Result<Chunk> DecodeChunk(std::string_view bytes);

// What became of a checkpoint at the receiver.
struct Installed {
  std::uint64_t checkpoint = 0;
  bool is_in_place = false;

  friend bool operator==(const Installed&, const Installed&) = default;
};
std::string Encode(const Installed& installed);
Result<Installed> DecodeInstalled(std::string_view bytes);

// The data of a Raft snapshot: which checkpoint of the sender it is.
std::string EncodeCheckpointId(std::uint64_t id);
// kCorruption.
Result<std::uint64_t> DecodeCheckpointId(std::string_view bytes);

// --- Checkpoint source.

class CheckpointSource {
 public:
  struct Setup {
    FileSystem& files;
    Scheduler& scheduler;
    std::string directory;  // The node's.
    PeerSender& peers;
    std::uint64_t first_id = 0;  // Ids count up from here; unique for ever (DriverConfig::boot).
    std::uint64_t patience_ticks = 100;
    std::function<void()> wake;
  };
  explicit CheckpointSource(Setup setup);

  // The state to send to a peer now; nothing while it is being made. `first_index` and
  // `newest_change` say how old it may be: the log's first entry, the last change of the
  // membership.
  std::optional<StateSnapshot> Get(const std::shared_ptr<Engine>& engine, LogIndex first_index,
                                   LogIndex newest_change);
  // Raft has told a peer of it.
  void NoteSent(NodeId peer);
  void Receive(NodeId from, const FetchRequest& request);
  // True when the report is about what the peer is being given: Raft is to be told.
  bool Receive(NodeId from, const Installed& installed);
  // How far the peers are, as Raft knows it.
  void NoteProgress(const std::vector<PeerProgress>& peers, LogIndex far_enough);

  // Peers that are given up. Raft is to be told that they did not get it.
  std::vector<NodeId> Tick();
  // Sends what lanes have read.
  void Turn();

  // Entries after it must be kept. Nothing: no peer needs any.
  std::optional<LogIndex> pinned() const;
  bool is_serving() const { return !served_.empty(); }
  // The peer was told of a checkpoint and has not reported it in place.
  bool IsAwaitedBy(NodeId peer) const {
    const auto served = served_.find(peer);
    return served != served_.end() && !served->second.is_in_place;
  }

 private:
  struct Checkpoint {
    std::uint64_t id = 0;
    StateSnapshot state;
    std::string listing;
  };
  struct Served {
    std::uint64_t checkpoint = 0;
    LogIndex index;  // Of the checkpoint, and then of what the peer has.
    bool is_in_place = false;
    std::uint64_t idle_ticks = 0;
  };
  struct Question {
    NodeId from;
    FetchRequest request;
  };

  std::string PathOf(std::uint64_t id) const;
  Result<Checkpoint> Make(const std::shared_ptr<Engine>& engine, std::uint64_t id) const;
  void AnswerQuestions();
  Chunk ReadChunk(const FetchRequest& request) const;
  void SendChunk(NodeId to, const Chunk& chunk);
  void RemoveUnused();

  const Setup setup_;
  std::uint64_t ids_ = 0;
  std::optional<Checkpoint> current_;
  std::uint64_t unused_ticks_ = 0;
  std::map<NodeId, Served> served_;
  std::deque<Question> questions_;
  NodeId asker_;  // Of the question that is being answered.
  std::vector<std::uint64_t> to_remove_;
  LaneTask<Result<Checkpoint>> making_;
  LaneTask<Chunk> answering_;
  LaneTask<Result<void>> removing_;
};

}  // namespace firn
