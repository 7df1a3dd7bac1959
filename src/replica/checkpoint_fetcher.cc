// SPDX-License-Identifier: Apache-2.0
// A fetch downloads the listing, then each file, then opens and verifies the store. Chunks may
// arrive out of order and are appended in order. At most one I/O task is in flight. Any failure
// aborts the fetch and is reported to the sender, which decides when to retry.
#include "replica/checkpoint_fetcher.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace firn {
namespace {

constexpr std::uint64_t kPartsAhead = 8;
constexpr std::uint64_t kLogSegmentsBeside = 2;

// The file being written. Only the lane uses it.
struct Output {
  std::unique_ptr<AppendableFile> file;
};

struct WriteJob {
  FileSystem& files;
  std::string directory;
  std::string path;
  std::shared_ptr<Output> output;
  std::vector<std::string> parts;
  bool is_last = false;
};

Result<void> WriteParts(const WriteJob& job) {
  if (job.output->file == nullptr) {
    FIRN_TRY_ASSIGN(job.output->file, job.files.CreateAppendable(job.path));
  }
  for (const std::string& part : job.parts) {
    FIRN_TRY(job.output->file->Append(part));
  }
  if (job.is_last) {
    FIRN_TRY(job.output->file->Sync());
    FIRN_TRY(job.output->file->Close());
    FIRN_TRY(job.files.SyncDirectory(job.directory));  // Keeps the file reusable after a crash.
  }
  return {};
}

}  // namespace

struct CheckpointFetcher::Fetch {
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

  // The file being downloaded.
  std::size_t current = 0;
  std::shared_ptr<Output> output = std::make_shared<Output>();
  std::uint64_t asked = 0;                     // Bytes requested.
  std::uint64_t written = 0;                   // Bytes handed to the lane.
  std::map<std::uint64_t, std::string> parts;  // Received chunks, by offset.
  bool is_ending = false;                      // The lane is finishing the file.
  bool is_linking = false;                     // The lane is linking it to a kept copy.

  KeptFiles finished;
  bool is_given_up = false;
  bool must_free_space = false;  // The log needs the space: keep no files.
};

CheckpointFetcher::CheckpointFetcher(Setup setup)
    : setup_(std::move(setup)),
      stores_(setup_.first_store),
      looking_(*setup_.node.environment.scheduler, setup_.wake),
      writing_(*setup_.node.environment.scheduler, setup_.wake),
      preparing_(*setup_.node.environment.scheduler, setup_.wake),
      removing_(*setup_.node.environment.scheduler, setup_.wake) {
  // If this fails, a leftover store with the same number aborts one fetch and is then removed.
  if (Result<std::vector<std::uint64_t>> stores = StoresFrom(setup_.node, stores_)) {
    kept_stores_ = *std::move(stores);
  }
  for (const std::uint64_t store : kept_stores_) {
    stores_ = std::max(stores_, store + 1);
  }
  has_looked_ = kept_stores_.empty();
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
      GiveUp();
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
  Ask();
}

// Requests the listing one chunk at a time, and files with several chunks in flight.
void CheckpointFetcher::Ask() {
  Fetch& fetch = *fetch_;
  const auto ask = [&](const std::string& name, std::uint64_t offset) {
    const FetchRequest request{.checkpoint = fetch.checkpoint, .file = name, .offset = offset};
    setup_.peers.Send(
        {.kind = PeerMessageKind::kFetch, .to = fetch.from, .bytes = Encode(request)});
  };
  if (!fetch.listing) {
    ask({}, fetch.listing_bytes.size());
    return;
  }
  if (!fetch.has_file()) {
    return;
  }
  const std::uint64_t end =
      std::min(fetch.file().size, fetch.written + kPartsAhead * kChunkBytesMax);
  for (; fetch.asked < end; fetch.asked += kChunkBytesMax) {
    if (!fetch.parts.contains(fetch.asked)) {
      ask(fetch.file().name, fetch.asked);
    }
  }
}

void CheckpointFetcher::Receive(NodeId from, const Chunk& chunk) {
  if (!fetch_ || from != fetch_->from || chunk.request.checkpoint != fetch_->checkpoint) {
    return;
  }
  Fetch& fetch = *fetch_;
  if (fetch.is_given_up) {
    return;
  }
  if (chunk.is_gone) {
    GiveUp();
    return;
  }
  fetch.idle_ticks = 0;
  const std::uint64_t offset = chunk.request.offset;
  if (!fetch.listing) {
    if (chunk.request.file.empty() && offset == fetch.listing_bytes.size()) {
      fetch.listing_bytes += chunk.bytes;
      TakeListing(chunk.bytes.size() < kChunkBytesMax);
    }
    return;
  }
  if (!fetch.has_file() || chunk.request.file != fetch.file().name || offset < fetch.written ||
      offset >= fetch.asked || offset % kChunkBytesMax != 0) {
    return;
  }
  const std::uint64_t expected =
      std::min<std::uint64_t>(fetch.file().size - offset, kChunkBytesMax);
  if (chunk.bytes.size() == expected) {
    fetch.parts.emplace(offset, chunk.bytes);
  }
}

void CheckpointFetcher::TakeListing(bool is_whole) {
  Fetch& fetch = *fetch_;
  if (!is_whole) {
    if (fetch.listing_bytes.size() > kListingBytesMax) {
      GiveUp();
    } else {
      Ask();
    }
    return;
  }
  Result<std::vector<ListedFile>> listing = DecodeListing(fetch.listing_bytes);
  if (!listing) {
    GiveUp();
    return;
  }
  fetch.listing = *std::move(listing);
}

// Unrelated files are harmless, because reuse needs a matching name, size and mark. Unreadable
// stores are skipped.
void CheckpointFetcher::LookForKept() {
  has_looked_ = true;
  looking_.Start(Lane::kTransfer, [&node = setup_.node, stores = kept_stores_] {
    KeptFiles kept;
    for (const std::uint64_t store : stores) {
      const std::string path = StorePath(node, store);
      const Result<std::vector<ListedFile>> listing = ListFiles(*node.environment.files, path);
      for (const ListedFile& file : listing ? *listing : std::vector<ListedFile>()) {
        kept[file.name] = {.path = JoinPath(path, file.name), .size = file.size, .mark = file.mark};
      }
    }
    return kept;
  });
}

void CheckpointFetcher::Tick() {
  if (!has_looked_) {
    LookForKept();
  }
  if (!fetch_ && !is_busy() && ++unneeded_ticks_ >= setup_.kept_ticks) {
    lacks_space_ = false;  // No snapshot is on offer any more: the log was enough.
    ForgetKept();
  }
  if (!fetch_ || is_busy()) {
    return;
  }
  ++fetch_->idle_ticks;
  if (fetch_->idle_ticks >= setup_.timeout_ticks) {
    GiveUp();
  } else if (fetch_->idle_ticks % setup_.resend_ticks == 0) {
    fetch_->asked = fetch_->written;
    Ask();
  }
}

std::optional<CheckpointFetcher::Fetched> CheckpointFetcher::Turn() {
  RemoveUnused();
  if (std::optional<KeptFiles> kept = looking_.Take()) {
    kept_ = *std::move(kept);
  }
  if (!fetch_) {
    return std::nullopt;
  }
  if (auto prepared = preparing_.Take()) {
    if (*prepared) {
      return Finish(**std::move(prepared));
    }
    // A file may be corrupt despite its mark, so reuse none.
    fetch_->finished.clear();
    ForgetKept();
    GiveUp();
  }
  if (const std::optional<Result<void>> wrote = writing_.Take()) {
    lacks_space_ = !*wrote && wrote->error().code == ErrorCode::kNoSpace;
    if (!*wrote) {
      if (fetch_->is_linking) {
        ForgetKept();
      }
      GiveUp();
    } else if (fetch_->is_ending) {
      EndFile();
    }
  }
  if (has_looked_ && !is_busy()) {
    if (fetch_->is_given_up) {
      Abandon();
    } else if (fetch_->listing) {
      GoOn();
    }
  }
  return std::nullopt;
}

// Requires that no I/O is in flight.
void CheckpointFetcher::GoOn() {
  Fetch& fetch = *fetch_;
  if (fetch.path.empty()) {
    MakeStore();
    return;
  }
  if (!fetch.has_file()) {
    Prepare();
    return;
  }
  FileSystem& files = *setup_.node.environment.files;
  const ListedFile& file = fetch.file();
  const std::string path = JoinPath(fetch.path, file.name);
  if (IsKept(file)) {
    fetch.is_ending = true;
    fetch.is_linking = true;
    writing_.Start(Lane::kTransfer,
                   [&files, from = kept_[file.name].path, path] { return files.Link(from, path); });
    return;
  }
  WriteJob job{
      .files = files, .directory = fetch.path, .path = path, .output = fetch.output, .parts = {}};
  for (auto part = fetch.parts.begin(); part != fetch.parts.end() && part->first == fetch.written;
       part = fetch.parts.erase(part)) {
    fetch.written += part->second.size();
    job.parts.push_back(std::move(part->second));
  }
  job.is_last = fetch.written == file.size;
  if (job.is_last || !job.parts.empty()) {
    fetch.is_ending = job.is_last;
    writing_.Start(Lane::kTransfer, [job = std::move(job)] { return WriteParts(job); });
  }
  Ask();
}

// Disk space for the missing files, plus headroom for the log.
std::uint64_t CheckpointFetcher::BytesNeeded() const {
  std::uint64_t bytes = kLogSegmentsBeside * setup_.node.log_segment_bytes;
  for (const ListedFile& file : *fetch_->listing) {
    bytes += IsKept(file) ? 0 : file.size;
  }
  return bytes;
}

bool CheckpointFetcher::IsKept(const ListedFile& file) const {
  const auto kept = kept_.find(file.name);
  return kept != kept_.end() && kept->second.size == file.size && kept->second.mark == file.mark;
}

// Checks free space first. A snapshot that does not fit would fill the disk on every attempt and
// starve its other users, especially the log.
void CheckpointFetcher::MakeStore() {
  fetch_->store = stores_++;
  fetch_->path = StorePath(setup_.node, fetch_->store);
  writing_.Start(
      Lane::kTransfer,
      [&node = setup_.node, path = fetch_->path, needed = BytesNeeded()]() -> Result<void> {
        FileSystem& files = *node.environment.files;
        if (const Result<std::uint64_t> free = files.FreeBytes(node.directory);
            free && *free < needed) {
          return Error{ErrorCode::kNoSpace, path + ": a state of " + std::to_string(needed) +
                                                " bytes does not fit in " + std::to_string(*free)};
        }
        return files.CreateDirectory(path);
      });
}

void CheckpointFetcher::EndFile() {
  Fetch& fetch = *fetch_;
  const ListedFile& file = fetch.file();
  fetch.finished[file.name] = {
      .path = JoinPath(fetch.path, file.name), .size = file.size, .mark = file.mark};
  ++fetch.current;
  fetch.output = std::make_shared<Output>();
  fetch.asked = 0;
  fetch.written = 0;
  fetch.parts.clear();
  fetch.is_ending = false;
  fetch.is_linking = false;
}

// Verifies that the store is intact and matches the snapshot, since the switch is irreversible.
void CheckpointFetcher::Prepare() {
  preparing_.Start(Lane::kTransfer,
                   [&node = setup_.node, path = fetch_->path, store = fetch_->store,
                    expected = fetch_->state]() -> Result<std::unique_ptr<StateMachine>> {
                     FIRN_TRY(node.environment.files->SyncDirectory(path));
                     FIRN_TRY_ASSIGN(std::unique_ptr<StateMachine> machine, OpenStore(node, store));
                     FIRN_TRY_ASSIGN(const std::uint64_t bytes, machine->engine().Verify());
                     static_cast<void>(bytes);
                     const ReplicaState& state = machine->state();
                     if (state.index != expected.index || state.term != expected.term ||
                         state.membership != expected.membership) {
                       return Error{ErrorCode::kCorruption,
                                    path + ": is of index " + std::to_string(state.index.value) +
                                        ", the snapshot is of index " +
                                        std::to_string(expected.index.value)};
                     }
                     return machine;
                   });
}

CheckpointFetcher::Fetched CheckpointFetcher::Finish(std::unique_ptr<StateMachine> machine) {
  const std::unique_ptr<Fetch> done = std::move(fetch_);
  ForgetKept();
  return {.from = done->from,
          .checkpoint = done->checkpoint,
          .message = std::move(done->message),
          .state = std::move(done->state),
          .store = done->store,
          .machine = std::move(machine)};
}

// Takes effect once no I/O is in flight.
void CheckpointFetcher::GiveUp() { fetch_->is_given_up = true; }

// Keeps finished files for the next fetch, which will share most tables with this one.
void CheckpointFetcher::Abandon() {
  const std::unique_ptr<Fetch> lost = std::move(fetch_);
  Report(lost->from, lost->checkpoint, false);
  if (lost->path.empty()) {
    return;
  }
  if (lost->must_free_space || lost->finished.size() <= kept_.size()) {
    to_remove_.push_back(lost->store);
    return;
  }
  ForgetKept();
  kept_ = std::move(lost->finished);
  kept_stores_ = {lost->store};
}

void CheckpointFetcher::MakeRoom() {
  if (fetch_) {
    fetch_->must_free_space = true;
    GiveUp();
  }
  ForgetKept();
}

void CheckpointFetcher::ForgetKept() {
  for (const std::uint64_t store : std::exchange(kept_stores_, {})) {
    to_remove_.push_back(store);
  }
  kept_.clear();
}

void CheckpointFetcher::Report(NodeId to, std::uint64_t checkpoint, bool is_in_place) {
  const Installed report{.checkpoint = checkpoint, .is_in_place = is_in_place};
  setup_.peers.Send({.kind = PeerMessageKind::kInstalled, .to = to, .bytes = Encode(report)});
}

void CheckpointFetcher::Remove(std::uint64_t store) { to_remove_.push_back(store); }

// If a removal fails, the store is cleaned up after the next restart.
void CheckpointFetcher::RemoveUnused() {
  static_cast<void>(removing_.Take());
  if (to_remove_.empty() || removing_.is_in_flight()) {
    return;
  }
  const std::string path = StorePath(setup_.node, to_remove_.back());
  to_remove_.pop_back();
  removing_.Start(Lane::kTransfer, [&files = *setup_.node.environment.files, path] {
    return RemoveFolder(files, path);
  });
}

}  // namespace firn
