// SPDX-License-Identifier: Apache-2.0
#include "replica/checkpoint_source.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/hash.h"
#include "replica/identity.h"

namespace firn {

// --- Checkpoint source.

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
    creating_.Start([this, engine, id] { return Create(engine, id); });
  }
  return std::nullopt;
}

Result<CheckpointSource::Checkpoint> CheckpointSource::Create(const std::shared_ptr<Engine>& engine,
                                                              std::uint64_t id) const {
  const std::string path = PathOf(id);
  FIRN_TRY_ASSIGN(const AppliedPoint applied, engine->Checkpoint(path));
  FIRN_TRY_ASSIGN(const ReplicaState state, DecodeReplicaState(applied.state));
  FIRN_TRY_ASSIGN(const std::vector<ListedFile> listing, ListFiles(context_.files, path));
  std::string bytes = Encode(listing);
  if (bytes.size() > kListingBytesMax) {
    return Error{ErrorCode::kUnsupported,
                 path + ": too many files for one listing: " + std::to_string(listing.size())};
  }
  return Checkpoint{.id = id,
                    .state = {.index = state.index,
                              .term = state.term,
                              .membership = state.membership,
                              .data = EncodeCheckpointId(id)},
                    .listing = std::move(bytes)};
}

void CheckpointSource::NoteSent(NodeId peer) {
  if (current_) {
    transfers_[peer] = {.checkpoint = current_->id, .index = current_->state.index};
  }
}

void CheckpointSource::Receive(NodeId from, const FetchRequest& request) {
  if (const auto transfer = transfers_.find(from); transfer != transfers_.end()) {
    transfer->second.idle_ticks = 0;
  }
  if (requests_.size() < kQueuedRequestsMax) {
    requests_.push_back({.from = from, .request = request});
  }
}

bool CheckpointSource::Receive(NodeId from, const Installed& installed) {
  const auto transfer = transfers_.find(from);
  if (transfer == transfers_.end() || transfer->second.checkpoint != installed.checkpoint ||
      transfer->second.is_in_place) {
    return false;
  }
  if (installed.is_in_place) {
    transfer->second.is_in_place = true;
    transfer->second.idle_ticks = 0;
  } else {
    transfers_.erase(transfer);
  }
  return true;
}

void CheckpointSource::NoteProgress(const std::vector<PeerProgress>& peers, LogIndex caught_up_at) {
  for (const PeerProgress& peer : peers) {
    const auto transfer = transfers_.find(peer.id);
    if (transfer == transfers_.end() || peer.match <= transfer->second.index) {
      continue;
    }
    transfer->second.index = peer.match;
    transfer->second.idle_ticks = 0;
    if (peer.match >= caught_up_at) {
      transfers_.erase(transfer);
    }
  }
}

std::vector<NodeId> CheckpointSource::Tick() {
  std::vector<NodeId> failed;
  for (auto& [peer, transfer] : transfers_) {
    if (++transfer.idle_ticks > timeout_ticks_ && !transfer.is_in_place) {
      failed.push_back(peer);
    }
  }
  std::erase_if(transfers_,
                [this](const auto& each) { return each.second.idle_ticks > timeout_ticks_; });
  unused_ticks_ = transfers_.empty() ? unused_ticks_ + 1 : 0;
  if (current_ && unused_ticks_ > kUnusedLifetime * timeout_ticks_) {
    context_.RemoveInBackground(PathOf(current_->id));
    current_.reset();
  }
  return failed;
}

void CheckpointSource::Turn() {
  if (std::optional<Result<Checkpoint>> made = creating_.Take()) {
    if (*made) {
      if (current_) {
        context_.RemoveInBackground(PathOf(current_->id));
      }
      current_ = **std::move(made);
      unused_ticks_ = 0;
    } else {
      context_.RemoveInBackground(PathOf(ids_));
    }
  }
  if (std::optional<Chunk> chunk = reading_.Take()) {
    SendChunk(requester_, *chunk);
  }
  while (!requests_.empty() && !reading_.is_in_flight()) {
    const QueuedRequest queued = std::move(requests_.front());
    requests_.pop_front();
    const bool is_here = current_ && current_->id == queued.request.checkpoint;
    if (is_here && !queued.request.file.empty()) {
      requester_ = queued.from;
      reading_.Start([this, request = queued.request] {
        Result<std::string> bytes = ReadChunk(request);
        return Chunk{request, !bytes, bytes ? *std::move(bytes) : std::string()};
      });
      continue;
    }
    Chunk chunk{.request = queued.request, .is_gone = !is_here, .bytes = {}};
    if (is_here && queued.request.offset <= current_->listing.size()) {
      chunk.bytes = current_->listing.substr(queued.request.offset, kChunkBytesMax);
    }
    SendChunk(queued.from, chunk);
  }
}

void CheckpointSource::SendChunk(NodeId to, const Chunk& chunk) {
  context_.peers.Send({.kind = PeerMessageKind::kChunk, .to = to, .bytes = Encode(chunk)});
}

// Runs on a lane. An unreadable file is reported as gone.
Result<std::string> CheckpointSource::ReadChunk(const FetchRequest& request) const {
  const std::string path = JoinPath(PathOf(request.checkpoint), request.file);
  FIRN_TRY_ASSIGN(const auto file, context_.files.OpenReadable(path));
  FIRN_TRY_ASSIGN(const std::uint64_t size, file->Size());
  if (request.offset > size) {
    return Error{ErrorCode::kInvalidArgument, path + ": offset is past the end of the file"};
  }
  return ReadPart(*file, request.offset,
                  std::min<std::uint64_t>(size - request.offset, kChunkBytesMax));
}

std::optional<LogIndex> CheckpointSource::pinned() const {
  std::optional<LogIndex> lowest;
  for (const auto& [peer, transfer] : transfers_) {
    lowest = std::min(lowest.value_or(transfer.index), transfer.index);
  }
  return lowest;
}

// --- Messages.
//
// The layouts are in docs/protocol/peer.md, "Checkpoints".

namespace {

// The name comes from another machine and is used in a path.
bool IsFileName(std::string_view name) {
  return !name.empty() && name.size() <= 64 && name != "." && name != ".." &&
         name.find('/') == std::string_view::npos && name.find('\0') == std::string_view::npos;
}

void PutRequest(std::string& out, const FetchRequest& request) {
  PutLittle(out, request.checkpoint);
  PutString(out, request.file);
  PutVarint(out, request.offset);
}

FetchRequest TakeRequest(Decoder& in) {
  return {.checkpoint = in.Little<std::uint64_t>(),
          .file = std::string(in.String()),
          .offset = in.Varint()};
}

}  // namespace

std::string Encode(const std::vector<ListedFile>& listing) {
  std::string out;
  PutVarint(out, listing.size());
  for (const ListedFile& file : listing) {
    PutString(out, file.name);
    PutVarint(out, file.size);
    PutLittle(out, file.mark);
  }
  PutLittle(out, Crc32c(out, 0));
  return out;
}

Result<std::vector<ListedFile>> DecodeListing(std::string_view bytes) {
  Decoder in(bytes);
  std::vector<ListedFile> listing;
  for (std::uint64_t count = in.Varint(); count > 0 && in.ok(); --count) {
    ListedFile file;
    file.name = in.String();
    file.size = in.Varint();
    file.mark = in.Little<std::uint32_t>();
    if (!IsFileName(file.name)) {
      return Error{ErrorCode::kCorruption, "checkpoint listing: invalid file name: " + file.name};
    }
    listing.push_back(std::move(file));
  }
  const std::size_t summed = bytes.size() - in.rest().size();
  const auto checksum = in.Little<std::uint32_t>();
  if (!in.ok() || !in.done() || checksum != Crc32c(bytes.substr(0, summed), 0)) {
    return MalformedMessage("checkpoint listing", bytes);
  }
  return listing;
}

Result<std::vector<ListedFile>> ListFiles(FileSystem& files, const std::string& directory) {
  FIRN_TRY_ASSIGN(const std::vector<std::string> names, files.List(directory));
  std::vector<ListedFile> listing;
  for (const std::string& name : names) {
    FIRN_TRY_ASSIGN(const auto file, files.OpenReadable(JoinPath(directory, name)));
    FIRN_TRY_ASSIGN(const std::uint64_t size, file->Size());
    const std::uint64_t marked = std::min(size, kMarkBytes);
    FIRN_TRY_ASSIGN(const std::string end, ReadPart(*file, size - marked, marked));
    listing.push_back({.name = name, .size = size, .mark = Crc32c(end)});
  }
  return listing;
}

Result<std::string> ReadPart(const ReadableFile& file, std::uint64_t offset, std::uint64_t length) {
  std::string bytes(length, '\0');
  FIRN_TRY_ASSIGN(const std::size_t count, file.Read(offset, bytes));
  bytes.resize(count);
  return bytes;
}

std::string Encode(const FetchRequest& request) {
  std::string out;
  PutRequest(out, request);
  return out;
}

Result<FetchRequest> DecodeFetchRequest(std::string_view bytes) {
  Decoder in(bytes);
  FetchRequest request = TakeRequest(in);
  if (!in.ok() || !in.done() || (!request.file.empty() && !IsFileName(request.file))) {
    return MalformedMessage("chunk request", bytes);
  }
  return request;
}

std::string Encode(const Chunk& chunk) {
  std::string out;
  PutRequest(out, chunk.request);
  out.push_back(chunk.is_gone ? '\1' : '\0');
  PutLittle(out, Crc32c(chunk.bytes, 0));
  out += chunk.bytes;
  return out;
}

Result<Chunk> DecodeChunk(std::string_view bytes) {
  Decoder in(bytes);
  Chunk chunk;
  chunk.request = TakeRequest(in);
  const auto is_gone = in.Little<std::uint8_t>();
  const auto checksum = in.Little<std::uint32_t>();
  if (!in.ok() || is_gone > 1 || in.rest().size() > kChunkBytesMax ||
      checksum != Crc32c(in.rest(), 0)) {
    return MalformedMessage("checkpoint chunk", bytes);
  }
  chunk.is_gone = is_gone == 1;
  chunk.bytes = in.rest();
  return chunk;
}

std::string Encode(const Installed& installed) {
  std::string out;
  PutLittle(out, installed.checkpoint);
  out.push_back(installed.is_in_place ? '\1' : '\0');
  return out;
}

Result<Installed> DecodeInstalled(std::string_view bytes) {
  Decoder in(bytes);
  Installed installed;
  installed.checkpoint = in.Little<std::uint64_t>();
  const auto is_in_place = in.Little<std::uint8_t>();
  if (!in.ok() || !in.done() || is_in_place > 1) {
    return MalformedMessage("install report", bytes);
  }
  installed.is_in_place = is_in_place == 1;
  return installed;
}

std::string EncodeCheckpointId(std::uint64_t id) {
  std::string out;
  PutLittle(out, id);
  return out;
}

Result<std::uint64_t> DecodeCheckpointId(std::string_view bytes) {
  Decoder in(bytes);
  const auto id = in.Little<std::uint64_t>();
  if (!in.ok() || !in.done()) {
    return MalformedMessage("checkpoint id", bytes);
  }
  return id;
}

}  // namespace firn
