// SPDX-License-Identifier: Apache-2.0

#include "replica/snapshot/checkpoint_source.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "limits/limit.h"
#include "replica/snapshot/checkpoint_transfer.h"
#include "replica/snapshot/store_checkpoint.h"
#include "replica/types/identity.h"

namespace firn {

namespace {

// A peer has only a few requests in flight, so any beyond this limit can be dropped.
constexpr std::size_t kQueuedRequestsMax = 64;
// Lifetime of an unused checkpoint, as a multiple of timeout_ticks.
constexpr std::uint64_t kUnusedLifetime = 6;

}  // namespace

std::string CheckpointSource::PathOf(std::uint64_t id) const {
  return JoinPath(context_.node.directory, std::string(kCheckpointPrefix) + FormatId(id));
}

std::optional<StateSnapshot> CheckpointSource::Get(const std::shared_ptr<Engine>& engine,
                                                   LogIndex index_min) {
  if (current_ && current_->state.index >= index_min) {
    unused_ticks_ = 0;
    return current_->state;
  }
  if (!creating_.is_in_flight()) {
    const std::uint64_t id = ++ids_;
    creating_.Start([this, engine, id] {
      Result<Checkpoint> made = Create(engine, id);
      if (!made && made.error().code == ErrorCode::kNotFound) {
        static_cast<void>(engine->Verify());  // A table may be missing.
      }
      return made;
    });
  }
  return std::nullopt;
}

Result<CheckpointSource::Checkpoint> CheckpointSource::Create(const std::shared_ptr<Engine>& engine,
                                                              std::uint64_t id) const {
  const std::string path = PathOf(id);
  FIRN_TRY_ASSIGN(const StoreCheckpoint made, CheckpointStore(*engine, path));
  FIRN_TRY_ASSIGN(const ReplicaState state, DecodeReplicaState(made.applied.state));
  FIRN_TRY_ASSIGN(const std::vector<ListedFile> listing, made.files->List());
  std::string bytes = Encode(listing);
  if (bytes.size() > kListingBytesMax) {
    return Error{ErrorCode::kUnsupported,
                 path + ": too many files for one listing: " + std::to_string(listing.size())};
  }
  std::map<std::string, std::uint64_t> sizes;
  std::uint64_t cost_bytes = 0;
  for (const ListedFile& file : listing) {
    sizes[file.name] = file.size;
    cost_bytes += file.size;
  }
  if (!made.files->cold.empty()) {  // The data may be far larger than the disk.
    cost_bytes = std::min(cost_bytes, context_.files.FreeBytes(path).value_or(0) / 2);
  }
  return Checkpoint{.id = id,
                    .state = {.index = state.index,
                              .term = state.term,
                              .membership = state.membership,
                              .data = EncodeCheckpointId(id)},
                    .listing = std::move(bytes),
                    .sizes = std::move(sizes),
                    .cost_bytes = cost_bytes,
                    .engine = engine,
                    .files = made.files};
}

void CheckpointSource::DropCurrent() {
  if (current_) {
    context_.RemoveInBackground(PathOf(current_->id));
    current_.reset();
  }
  unreadable_ticks_.reset();
}

// The checkpoint shares its tables with the store. The engine notes what Verify finds, and the
// driver then repairs the store instead of sending it again.
void CheckpointSource::Distrust(std::uint64_t checkpoint) {
  if (!current_ || current_->id != checkpoint) {
    return;
  }
  context_.node.warn(PathOf(checkpoint) + ": this snapshot is damaged; verifying the store");
  if (const std::shared_ptr<Engine> engine = current_->engine.lock();
      engine != nullptr && !verifying_.is_in_flight()) {
    verifying_.Start([engine] { return engine->Verify().has_value(); });
  }
  DropCurrent();
}

void CheckpointSource::NoteSent(NodeId peer) {
  if (!current_) {
    return;
  }
  transfers_[peer] = {
      .checkpoint = current_->id, .index = current_->state.index, .bytes = current_->cost_bytes};
}

void CheckpointSource::Receive(NodeId from, const FetchRequest& request) {
  if (const auto transfer = transfers_.find(from); transfer != transfers_.end()) {
    transfer->second.idle_ticks = transfer->second.silent_ticks = 0;
    transfer->second.is_borrower &= !ParseTableName(request.file);
  }
  // While it waits, a peer repeats its echo after each election timeout. An earlier release repeats
  // all its requests.
  QueuedRequest queued{.from = from, .request = request};
  if (std::ranges::find(requests_, queued) != requests_.end()) {
    return;
  }
  if (requests_.size() < kQueuedRequestsMax) {
    requests_.push_back(std::move(queued));
  } else {
    NoteLimitReached(Limit::kSnapshotRequests);
  }
}

std::optional<CheckpointSource::Lendable> CheckpointSource::Find(std::uint64_t checkpoint) const {
  const bool is_here = current_ && current_->id == checkpoint;
  std::shared_ptr<Engine> engine = is_here ? current_->engine.lock() : nullptr;
  if (engine == nullptr) {
    return std::nullopt;
  }
  return Lendable{std::move(engine), current_->files, current_->sizes};
}

void CheckpointSource::NoteBorrower(NodeId peer, bool is_served) {
  if (const auto transfer = transfers_.find(peer); transfer != transfers_.end()) {
    transfer->second.is_borrower = true;
    transfer->second.is_deferred = !is_served;
    transfer->second.silent_ticks = 0;
    transfer->second.idle_ticks = is_served ? 0 : transfer->second.idle_ticks;
  }
}

bool CheckpointSource::Receive(NodeId from, const Installed& installed) {
  if (installed.is_damaged) {
    Distrust(installed.checkpoint);
  }
  const auto transfer = transfers_.find(from);
  if (transfer == transfers_.end() || transfer->second.checkpoint != installed.checkpoint ||
      transfer->second.is_reported) {
    return false;
  }
  // After a failure the pin stays too, so that the next offer can be the same checkpoint.
  transfer->second.is_reported = true;
  transfer->second.silent_ticks = 0;
  // Its links may break this member's own limit, and another borrower needs little of it.
  if (transfer->second.is_borrower && installed.is_in_place && current_ &&
      std::ranges::none_of(transfers_,
                           [this](const auto& each) { return IsAwaitedBy(each.first); })) {
    DropCurrent();
  }
  return true;
}

void CheckpointSource::NoteProgress(const std::vector<PeerProgress>& peers, LogIndex caught_up_at) {
  for (const PeerProgress& peer : peers) {
    const auto transfer = transfers_.find(peer.id);
    if (transfer == transfers_.end()) {
      continue;
    }
    if (peer.recently_active) {
      transfer->second.silent_ticks = 0;
    }
    if (peer.match > transfer->second.index) {
      transfer->second.index = peer.match;
      if (peer.match >= caught_up_at) {
        transfers_.erase(transfer);
      }
    }
  }
}

std::vector<NodeId> CheckpointSource::Tick() {
  std::vector<NodeId> failed;
  ++unused_ticks_;
  for (auto& [peer, transfer] : transfers_) {
    ++transfer.silent_ticks;
    ++transfer.idle_ticks;
    if (!transfer.is_reported && transfer.idle_ticks <= timeout_ticks_) {
      unused_ticks_ = 0;
    } else if (!transfer.is_reported && transfer.idle_ticks == timeout_ticks_ + 1) {
      failed.push_back(peer);
    }
  }
  std::erase_if(transfers_,
                [this](const auto& each) { return each.second.silent_ticks > timeout_ticks_; });
  // The object of a table that has been compacted away may be lost, and nothing would repair it.
  const bool is_unreadable = unreadable_ticks_ && ++*unreadable_ticks_ > timeout_ticks_;
  if (is_unreadable || unused_ticks_ > kUnusedLifetime * timeout_ticks_) {
    DropCurrent();
  }
  return failed;
}

void CheckpointSource::Turn() {
  if (std::optional<Result<Checkpoint>> made = creating_.Take()) {
    if (*made) {
      DropCurrent();
      current_ = **std::move(made);
      unused_ticks_ = 0;
    } else {
      NoteLimitReached(Limit::kSnapshotCreation);
      context_.RemoveInBackground(PathOf(ids_));
    }
  }
  // If the archive's store has failed, the peer asks again.
  if (const std::optional<Result<Chunk>> read = reading_.Take(); read && !*read) {
    unreadable_ticks_ = unreadable_ticks_.value_or(0);
  } else if (read) {
    const Chunk& chunk = **read;
    unreadable_ticks_.reset();
    SendChunk(requester_, chunk);
    if (chunk.is_gone) {
      Distrust(chunk.request.checkpoint);
    }
  }
  static_cast<void>(verifying_.Take());
  while (!requests_.empty() && !reading_.is_in_flight()) {
    const QueuedRequest queued = TakeRequest();
    const std::string& name = queued.request.file;
    const bool is_here = current_ && current_->id == queued.request.checkpoint &&
                         (name.empty() || (current_->sizes.contains(name) &&
                                           queued.request.offset <= current_->sizes[name]));
    if (is_here && !name.empty()) {
      requester_ = queued.from;
      StartReading(queued.request);
      continue;
    }
    Chunk chunk{.request = queued.request, .is_gone = !is_here, .bytes = {}};
    if (is_here && queued.request.offset <= current_->listing.size()) {
      chunk.bytes = current_->listing.substr(queued.request.offset, kChunkBytesMax);
    }
    SendChunk(queued.from, chunk);
  }
}

// Peers take turns, because one that waited for all reads of another could give up on a slow disk.
// Each peer's requests keep their order, which echoes rely on.
CheckpointSource::QueuedRequest CheckpointSource::TakeRequest() {
  const auto next = std::ranges::min_element(requests_, {}, [this](const QueuedRequest& each) {
    return std::pair(each.from <= requester_, each.from);
  });
  QueuedRequest taken = std::move(*next);
  requests_.erase(next);
  return taken;
}

void CheckpointSource::StartReading(const FetchRequest& request) {
  reading_.Start([this, files = current_->files, request,
                  size = current_->sizes[request.file]]() -> Result<Chunk> {
    Result<std::string> bytes = ReadChunk(*files, request, size);
    if (!bytes && bytes.error().code == ErrorCode::kUnavailable) {
      return bytes.error();
    }
    return Chunk{request, !bytes, bytes ? *std::move(bytes) : std::string()};
  });
}

void CheckpointSource::SendChunk(NodeId to, const Chunk& chunk) {
  context_.peers.Send({.kind = PeerMessageKind::kChunk, .to = to, .bytes = Encode(chunk)});
}

// Runs on a lane. An unreadable file is reported as gone.
Result<std::string> CheckpointSource::ReadChunk(const CheckpointFiles& files,
                                                const FetchRequest& request,
                                                std::uint64_t size) const {
  const std::string path = JoinPath(PathOf(request.checkpoint), request.file);
  FIRN_TRY_ASSIGN(const auto file, files.Open(request.file));
  FIRN_TRY_ASSIGN(const std::uint64_t size_now, file->Size());
  if (size_now != size) {
    return Error{ErrorCode::kCorruption, path + ": its size has changed"};
  }
  return ReadPart(*file, request.offset,
                  std::min<std::uint64_t>(size - request.offset, kChunkBytesMax));
}

std::vector<CheckpointSource::Pin> CheckpointSource::pinned() const {
  std::vector<Pin> pins;
  pins.reserve(transfers_.size());
  for (const auto& [peer, transfer] : transfers_) {
    pins.push_back(
        {.index = transfer.index, .checkpoint_bytes = transfer.is_deferred ? 0 : transfer.bytes});
  }
  return pins;
}

}  // namespace firn
