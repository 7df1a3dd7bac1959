// SPDX-License-Identifier: Apache-2.0
#include "replica/checkpoint_transfer.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/crc.h"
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
  FIRN_TRY_ASSIGN(const AppliedPoint applied, engine->Checkpoint(path));
  FIRN_TRY_ASSIGN(const ReplicaState state, DecodeReplicaState(applied.state));
  FIRN_TRY_ASSIGN(const std::vector<ListedFile> listing, ListFiles(context_.files, path));
  std::string bytes = Encode(listing);
  if (bytes.size() > kListingBytesMax) {
    return Error{ErrorCode::kUnsupported,
                 path + ": too many files for one listing: " + std::to_string(listing.size())};
  }
  std::map<std::string, std::uint64_t> sizes;
  for (const ListedFile& file : listing) {
    sizes[file.name] = file.size;
  }
  return Checkpoint{.id = id,
                    .state = {.index = state.index,
                              .term = state.term,
                              .membership = state.membership,
                              .data = EncodeCheckpointId(id)},
                    .listing = std::move(bytes),
                    .sizes = std::move(sizes),
                    .engine = engine};
}

void CheckpointSource::DropCurrent() {
  if (current_) {
    context_.RemoveInBackground(PathOf(current_->id));
    current_.reset();
  }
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
  if (installed.is_damaged) {
    Distrust(installed.checkpoint);
  }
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
  if (unused_ticks_ > kUnusedLifetime * timeout_ticks_) {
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
      context_.RemoveInBackground(PathOf(ids_));
    }
  }
  if (std::optional<Chunk> chunk = reading_.Take()) {
    SendChunk(requester_, *chunk);
    if (chunk->is_gone) {
      Distrust(chunk->request.checkpoint);
    }
  }
  static_cast<void>(verifying_.Take());
  while (!requests_.empty() && !reading_.is_in_flight()) {
    const QueuedRequest queued = std::move(requests_.front());
    requests_.pop_front();
    const std::string& name = queued.request.file;
    const bool is_here = current_ && current_->id == queued.request.checkpoint &&
                         (name.empty() || (current_->sizes.contains(name) &&
                                           queued.request.offset <= current_->sizes[name]));
    if (is_here && !name.empty()) {
      requester_ = queued.from;
      reading_.Start([this, request = queued.request, size = current_->sizes[name]] {
        Result<std::string> bytes = ReadChunk(request, size);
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
Result<std::string> CheckpointSource::ReadChunk(const FetchRequest& request,
                                                std::uint64_t size) const {
  const std::string path = JoinPath(PathOf(request.checkpoint), request.file);
  FIRN_TRY_ASSIGN(const auto file, context_.files.OpenReadable(path));
  FIRN_TRY_ASSIGN(const std::uint64_t size_now, file->Size());
  if (size_now != size) {
    return Error{ErrorCode::kCorruption, path + ": its size has changed"};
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
  out.push_back(installed.is_damaged ? '\2' : static_cast<char>(installed.is_in_place));
  return out;
}

Result<Installed> DecodeInstalled(std::string_view bytes) {
  Decoder in(bytes);
  Installed installed;
  installed.checkpoint = in.Little<std::uint64_t>();
  const auto result = in.Little<std::uint8_t>();
  if (!in.ok() || !in.done() || result > 2) {
    return MalformedMessage("install report", bytes);
  }
  installed.is_in_place = result == 1;
  installed.is_damaged = result == 2;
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

// --- Fetching.
// A fetch downloads the listing, then each file, then opens and verifies the store. Chunks may
// arrive out of order and are appended in order. At most one I/O task is in flight. Any failure
// aborts the fetch and is reported to the sender, which decides when to retry.

namespace {

constexpr std::uint64_t kChunksInFlight = 8;
constexpr std::uint64_t kSpareLogSegments = 2;
constexpr std::uint64_t kFetchTimeout = 20;  // Election timeouts without a chunk.
constexpr std::uint64_t kLeftoverTicks =
    1'200;  // Unused leftovers of a fetch expire after this long.

}  // namespace

struct CheckpointFetcher::Fetch {
  // The state of the file being downloaded.
  struct Download {
    std::unique_ptr<AppendableFile> output;       // Only the lane uses it.
    std::uint64_t requested = 0;                  // Bytes.
    std::uint64_t written = 0;                    // Bytes handed to the lane.
    std::map<std::uint64_t, std::string> chunks;  // Received, by offset.
    bool is_ending = false;                       // The lane is finishing the file.
  };

  bool has_file() const { return listing && current < listing->size(); }
  const ListedFile& file() const { return (*listing)[current]; }

  NodeId from;
  Term term;  // The sender's.
  std::string message;
  StateSnapshot state;
  std::uint64_t checkpoint = 0;
  std::uint64_t store = 0;
  std::string path;              // The store's directory; empty until it is created.
  std::uint64_t idle_ticks = 0;  // Since the last chunk arrived.

  std::string listing_bytes;
  std::optional<std::vector<ListedFile>> listing;
  std::size_t current = 0;  // Index into the listing.
  Download download;

  ReusableFiles finished;
  bool is_aborted = false;       // Takes effect once no I/O is in flight.
  bool must_free_space = false;  // The log needs the space: keep no files.
};

CheckpointFetcher::CheckpointFetcher(const DriverContext& context, std::uint64_t first_store)
    : context_(context), stores_(first_store) {
  // If this fails, a leftover store with the same number aborts one fetch and is then removed.
  leftover_stores_ = StoresFrom(context.node, first_store).value_or(std::vector<std::uint64_t>());
  if (!leftover_stores_.empty()) {
    stores_ = std::ranges::max(leftover_stores_) + 1;
    scanning_.Start([this, stores = leftover_stores_] { return FindReusable(stores); });
  }
}

CheckpointFetcher::~CheckpointFetcher() = default;

void CheckpointFetcher::Begin(NodeId from, Term term, std::string message,
                              const StateSnapshot& state) {
  const Result<std::uint64_t> checkpoint = DecodeCheckpointId(state.data);
  if (!checkpoint || (fetch_ && term < fetch_->term)) {
    return;
  }
  unneeded_ticks_ = 0;
  if (fetch_) {
    if (fetch_->checkpoint == *checkpoint && fetch_->from == from) {
      fetch_->term = term;
      fetch_->message = std::move(message);
    } else if (term > fetch_->term) {  // Raft would ignore the older snapshot.
      fetch_->is_aborted = true;
      Report(from, *checkpoint, false);
    }
    return;
  }
  fetch_ = std::make_unique<Fetch>();
  fetch_->from = from;
  fetch_->term = term;
  fetch_->message = std::move(message);
  fetch_->state = state;
  fetch_->checkpoint = *checkpoint;
  RequestChunks();
}

// Requests the listing one chunk at a time, and files with several chunks in flight.
void CheckpointFetcher::RequestChunks() {
  Fetch& fetch = *fetch_;
  const auto request_chunk = [&](const std::string& name, std::uint64_t offset) {
    const FetchRequest request{.checkpoint = fetch.checkpoint, .file = name, .offset = offset};
    context_.peers.Send({PeerMessageKind::kFetch, fetch.from, Encode(request)});
  };
  if (!fetch.listing) {
    return request_chunk({}, fetch.listing_bytes.size());
  }
  if (!fetch.has_file()) {
    return;
  }
  const std::uint64_t end =
      std::min(fetch.file().size, fetch.download.written + kChunksInFlight * kChunkBytesMax);
  for (; fetch.download.requested < end; fetch.download.requested += kChunkBytesMax) {
    if (!fetch.download.chunks.contains(fetch.download.requested)) {
      request_chunk(fetch.file().name, fetch.download.requested);
    }
  }
}

void CheckpointFetcher::Receive(NodeId from, const Chunk& chunk) {
  if (!fetch_ || from != fetch_->from || chunk.request.checkpoint != fetch_->checkpoint) {
    return;
  }
  Fetch& fetch = *fetch_;
  fetch.is_aborted = fetch.is_aborted || chunk.is_gone;
  if (fetch.is_aborted) {
    return;
  }
  fetch.idle_ticks = 0;
  const std::uint64_t offset = chunk.request.offset;
  if (!fetch.listing && chunk.request.file.empty() && offset == fetch.listing_bytes.size()) {
    fetch.listing_bytes += chunk.bytes;
    if (chunk.bytes.size() == kChunkBytesMax && fetch.listing_bytes.size() <= kListingBytesMax) {
      RequestChunks();
    } else if (Result<std::vector<ListedFile>> listing = DecodeListing(fetch.listing_bytes)) {
      fetch.listing = *std::move(listing);
    } else {
      fetch.is_aborted = true;
    }
    return;
  }
  if (!fetch.has_file() || chunk.request.file != fetch.file().name ||
      offset < fetch.download.written || offset >= fetch.download.requested ||
      offset % kChunkBytesMax != 0) {
    return;
  }
  const std::uint64_t expected =
      std::min<std::uint64_t>(fetch.file().size - offset, kChunkBytesMax);
  if (chunk.bytes.size() == expected) {
    fetch.download.chunks.emplace(offset, chunk.bytes);
  }
}

// Unrelated files are harmless, because reuse needs a matching name, size and mark. Unreadable
// stores are skipped.
CheckpointFetcher::ReusableFiles CheckpointFetcher::FindReusable(
    const std::vector<std::uint64_t>& stores) const {
  ReusableFiles kept;
  for (const std::uint64_t store : stores) {
    const std::string path = StorePath(context_.node, store);
    for (const auto& file : ListFiles(context_.files, path).value_or(std::vector<ListedFile>())) {
      kept[file.name] = {JoinPath(path, file.name), file};
    }
  }
  return kept;
}

void CheckpointFetcher::Tick() {
  if (!fetch_ && !is_busy() && ++unneeded_ticks_ >= kLeftoverTicks) {
    lacks_space_ = false;  // No snapshot is on offer any more: the log was enough.
    DropReusable();
  }
  if (!fetch_ || is_busy()) {
    return;
  }
  if (++fetch_->idle_ticks >= kFetchTimeout * context_.config.election_ticks) {
    fetch_->is_aborted = true;
  } else if (fetch_->idle_ticks % context_.config.election_ticks == 0) {
    fetch_->download.requested = fetch_->download.written;
    RequestChunks();
  }
}

std::optional<CheckpointFetcher::Fetched> CheckpointFetcher::Turn() {
  if (std::optional<ReusableFiles> kept = scanning_.Take()) {
    reusable_ = *std::move(kept);
  }
  if (!fetch_) {
    return std::nullopt;
  }
  if (auto prepared = preparing_.Take()) {
    DropReusable();
    if (*prepared) {
      const std::unique_ptr<Fetch> done = std::move(fetch_);
      return Fetched{done->from, done->checkpoint, done->message, done->store,
                     **std::move(prepared)};
    }
    if (const Error& error = prepared->error(); error.code == ErrorCode::kCorruption) {
      context_.node.warn("the snapshot from " + NodeLabel(fetch_->from) +
                         " is damaged: " + error.context);
      // Earlier releases ignore this report, and get the usual one next.
      const Installed report{.checkpoint = fetch_->checkpoint, .is_damaged = true};
      context_.peers.Send({PeerMessageKind::kInstalled, fetch_->from, Encode(report)});
    }
    fetch_->finished.clear();  // A file may be corrupt despite its mark, so reuse none.
    fetch_->is_aborted = true;
  }
  if (const std::optional<Result<void>> wrote = writing_.Take()) {
    lacks_space_ = !*wrote && wrote->error().code == ErrorCode::kNoSpace;
    if (!*wrote) {
      if (fetch_->download.is_ending && IsReusable(fetch_->file())) {  // Linking it failed.
        DropReusable();
      }
      fetch_->is_aborted = true;
    } else if (fetch_->download.is_ending) {
      const ListedFile& file = (*fetch_->listing)[fetch_->current++];
      fetch_->finished[file.name] = {JoinPath(fetch_->path, file.name), file};
      fetch_->download = {};
    }
  }
  if (!is_busy()) {
    Advance();
  }
  return std::nullopt;
}

// Requires that no I/O is in flight.
void CheckpointFetcher::Advance() {
  Fetch& fetch = *fetch_;
  if (fetch.is_aborted) {
    return Abandon();
  }
  if (!fetch.listing) {
    return;
  }
  if (fetch.path.empty()) {
    return MakeStore();
  }
  if (!fetch.has_file()) {
    return preparing_.Start([this] { return OpenAndVerify(); });
  }
  const ListedFile& file = fetch.file();
  Fetch::Download& download = fetch.download;
  if (IsReusable(file)) {
    download.is_ending = true;
    return writing_.Start(
        [this, from = reusable_[file.name].path, to = JoinPath(fetch.path, file.name)] {
          return context_.files.Link(from, to);
        });
  }
  std::vector<std::string> chunks;
  while (const auto next = download.chunks.extract(download.written)) {
    download.written += next.mapped().size();
    chunks.push_back(std::move(next.mapped()));
  }
  download.is_ending = download.written == file.size;
  if (download.is_ending || !chunks.empty()) {
    writing_.Start([this, chunks = std::move(chunks)] { return WriteChunks(chunks); });
  }
  RequestChunks();
}

Result<void> CheckpointFetcher::WriteChunks(const std::vector<std::string>& chunks) const {
  std::unique_ptr<AppendableFile>& output = fetch_->download.output;
  if (output == nullptr) {
    FIRN_TRY_ASSIGN(output,
                    context_.files.CreateAppendable(JoinPath(fetch_->path, fetch_->file().name)));
  }
  for (const std::string& chunk : chunks) {
    FIRN_TRY(output->Append(chunk));
  }
  if (!fetch_->download.is_ending) {
    return {};
  }
  FIRN_TRY(output->Sync());
  FIRN_TRY(output->Close());
  return context_.files.SyncDirectory(fetch_->path);  // Keeps the file reusable after a crash.
}

bool CheckpointFetcher::IsReusable(const ListedFile& file) const {
  const auto kept = reusable_.find(file.name);
  return kept != reusable_.end() && kept->second.file == file;
}

// Checks free space first. A snapshot that does not fit would fill the disk on every attempt and
// starve its other users, especially the log.
void CheckpointFetcher::MakeStore() {
  fetch_->store = stores_++;
  fetch_->path = StorePath(context_.node, fetch_->store);
  std::uint64_t needed = kSpareLogSegments * context_.node.log_segment_bytes;
  for (const ListedFile& file : *fetch_->listing) {
    needed += IsReusable(file) ? 0 : file.size;
  }
  writing_.Start([this, needed]() -> Result<void> {
    if (context_.files.FreeBytes(context_.node.directory).value_or(needed) < needed) {
      return Error{ErrorCode::kNoSpace, fetch_->path + ": not enough disk space for the snapshot"};
    }
    return context_.files.CreateDirectory(fetch_->path);
  });
}

// Verifies that the store is intact and matches the snapshot, since the switch is irreversible.
Result<std::unique_ptr<StateMachine>> CheckpointFetcher::OpenAndVerify() const {
  FIRN_TRY(context_.files.SyncDirectory(fetch_->path));
  FIRN_TRY_ASSIGN(std::unique_ptr<StateMachine> machine, OpenStore(context_.node, fetch_->store));
  FIRN_TRY(machine->engine().Verify());
  const ReplicaState& state = machine->state();
  if (state.index != fetch_->state.index || state.term != fetch_->state.term ||
      state.membership != fetch_->state.membership) {
    return Error{ErrorCode::kCorruption, fetch_->path + ": the store does not match the snapshot"};
  }
  return machine;
}

// Keeps finished files for the next fetch, which will share most tables with this one.
void CheckpointFetcher::Abandon() {
  const std::unique_ptr<Fetch> aborted = std::move(fetch_);
  Report(aborted->from, aborted->checkpoint, false);
  if (aborted->path.empty()) {
    return;
  }
  if (aborted->must_free_space || aborted->finished.size() <= reusable_.size()) {
    return context_.RemoveInBackground(aborted->path);
  }
  DropReusable();
  reusable_ = std::move(aborted->finished);
  leftover_stores_ = {aborted->store};
}

void CheckpointFetcher::FreeDiskSpace() {
  if (fetch_) {
    fetch_->must_free_space = true;
    fetch_->is_aborted = true;
  }
  DropReusable();
}

void CheckpointFetcher::DropReusable() {
  for (const std::uint64_t store : std::exchange(leftover_stores_, {})) {
    context_.RemoveInBackground(StorePath(context_.node, store));
  }
  reusable_.clear();
}

void CheckpointFetcher::Report(NodeId to, std::uint64_t checkpoint, bool is_installed) {
  context_.peers.Send(
      {PeerMessageKind::kInstalled, to, Encode(Installed{checkpoint, is_installed})});
}

}  // namespace firn
