// SPDX-License-Identifier: Apache-2.0
// A fetch downloads the listing, may borrow its tables, downloads each other file, and then opens
// and verifies the store. Chunks may arrive out of order and are appended in order. At most one I/O
// task is in flight. Any failure aborts the fetch and is reported to the sender, which decides when
// to retry.

#include "replica/snapshot/checkpoint_fetcher.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/text/byte_size.h"
#include "db/engine.h"
#include "replica/snapshot/checkpoint_transfer.h"
#include "replica/snapshot/loan_request.h"
#include "replica/types/identity.h"

namespace firn {

namespace {

constexpr std::uint64_t kChunksInFlight = 8;
constexpr std::uint64_t kSpareLogSegments = 2;
constexpr std::uint64_t kFetchTimeout = 20;  // Election timeouts without a chunk.
constexpr std::uint64_t kLeftoverTicks =
    1'200;  // Unused leftovers of a fetch expire after this long.
// Election timeouts between a failed loan and the next, since each costs requests to the store.
constexpr std::uint64_t kLoanPause = 5;

bool IsTable(const ListedFile& file) { return ParseTableName(file.name).has_value(); }

std::uint64_t TableBytesOf(const std::vector<ListedFile>& listing) {
  std::uint64_t bytes = 0;
  for (const ListedFile& file : listing) {
    bytes += IsTable(file) ? file.size : 0;
  }
  return bytes;
}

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

  bool has_file() const { return is_loan_settled && current < listing->size(); }
  const ListedFile& file() const { return (*listing)[current]; }

  NodeId from;
  Term term;  // The sender's.
  std::string message;
  StateSnapshot state;
  std::uint64_t checkpoint = 0;
  std::uint64_t store = 0;
  std::string path;              // The store's directory; empty until it is created.
  std::uint64_t idle_ticks = 0;  // Since the last chunk arrived.
  // The offset of the last request, if that is an echo and no chunk has arrived since.
  std::optional<std::uint64_t> echo;

  std::string listing_bytes;
  std::optional<std::vector<ListedFile>> listing;
  std::optional<LoanRequest> loan;  // Reset if it fails.
  std::optional<ObjectList> borrowed;
  std::uint64_t outages = 0;     // Loans that this node could not read because of one.
  bool is_loan_settled = false;  // From then on, the listing has only the files to download.
  std::size_t current = 0;       // Index into the listing.
  Download download;

  ReusableFiles finished;
  bool is_aborted = false;       // Takes effect once no I/O is in flight.
  bool must_free_space = false;  // The log needs the space: keep no files.
};

CheckpointFetcher::CheckpointFetcher(const DriverContext& context, std::uint64_t first_store,
                                     std::function<bool(std::uint64_t)> exceeds_limit)
    : context_(context), exceeds_limit_(std::move(exceeds_limit)), stores_(first_store) {
  // If this fails, a leftover store with the same number aborts one fetch and is then removed.
  leftover_stores_ = StoresFrom(context.node, first_store).value_or(std::vector<std::uint64_t>());
  if (!leftover_stores_.empty()) {
    stores_ = std::ranges::max(leftover_stores_) + 1;
    scanning_.Start([this, stores = leftover_stores_] { return FindReusable(stores); });
  }
}

CheckpointFetcher::~CheckpointFetcher() = default;

bool CheckpointFetcher::is_busy() const {
  return writing_.is_in_flight() || preparing_.is_in_flight() || scanning_.is_in_flight() ||
         (fetch_ && fetch_->loan && fetch_->loan->is_busy());
}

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

void CheckpointFetcher::Request(const std::string& file, std::uint64_t offset) {
  const FetchRequest request{.checkpoint = fetch_->checkpoint, .file = file, .offset = offset};
  context_.peers.Send({PeerMessageKind::kFetch, fetch_->from, Encode(request)});
  fetch_->echo = request.is_echo() ? std::optional(offset) : std::nullopt;
}

// Requests the listing one chunk at a time, and files with several chunks in flight.
void CheckpointFetcher::RequestChunks() {
  Fetch& fetch = *fetch_;
  if (!fetch.listing) {
    return Request({}, fetch.listing_bytes.size());
  }
  if (!fetch.has_file()) {
    return;
  }
  const std::uint64_t end =
      std::min(fetch.file().size, fetch.download.written + kChunksInFlight * kChunkBytesMax);
  for (; fetch.download.requested < end; fetch.download.requested += kChunkBytesMax) {
    if (!fetch.download.chunks.contains(fetch.download.requested)) {
      Request(fetch.file().name, fetch.download.requested);
    }
  }
}

// Silence does not tell a lost chunk from a slow disk or a narrow link. There, repeated requests
// would pile up, and their answers would delay the next chunks, and so cause more repeats. An echo
// travels behind the chunks, so those that are missing when it returns are lost.
void CheckpointFetcher::RequestEcho() { Request({}, fetch_->echo ? *fetch_->echo : next_echo_++); }

void CheckpointFetcher::Receive(NodeId from, const Chunk& chunk) {
  if (!fetch_ || from != fetch_->from || chunk.request.checkpoint != fetch_->checkpoint) {
    return;
  }
  Fetch& fetch = *fetch_;
  if (LoanName::Parse(chunk.request.file)) {
    if (fetch.loan && fetch.loan->IsAnsweredBy(chunk) && !fetch.is_aborted) {
      fetch.idle_ticks = 0;
      fetch.is_aborted = !fetch.loan->Receive(chunk);
      if (const std::string& delay = fetch.loan->delay(); !delay.empty()) {
        WarnOnce(delay, "waiting to borrow the tables of " + NodeLabel(from) + ": " + delay);
      }
    }
    return;
  }
  fetch.is_aborted = fetch.is_aborted || chunk.is_gone;
  if (fetch.is_aborted) {
    return;
  }
  const std::uint64_t offset = chunk.request.offset;
  if (chunk.request.is_echo()) {
    if (offset == fetch.echo) {
      fetch.download.requested = fetch.download.written;
      RequestChunks();
    }
    return;
  }
  fetch.idle_ticks = 0;
  fetch.echo.reset();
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
    const CheckpointFiles present{context_.node.environment.files, path};
    for (const auto& file : present.List().value_or(std::vector<ListedFile>())) {
      kept[file.name] = {JoinPath(path, file.name), file};
    }
  }
  return kept;
}

void CheckpointFetcher::Tick() {
  loan_pause_ticks_ -= loan_pause_ticks_ > 0 ? 1 : 0;
  if (!fetch_ && !is_busy() && ++unneeded_ticks_ >= kLeftoverTicks) {
    oversized_snapshot_.reset();  // No snapshot is on offer any more.
    DropReusable();
  }
  if (!fetch_ || is_busy()) {
    return;
  }
  if (++fetch_->idle_ticks >= kFetchTimeout * context_.config.election_ticks) {
    context_.node.warn("the snapshot from " + NodeLabel(fetch_->from) +
                       " has stalled, and resumes with the next offer: check that member's disk "
                       "and the network");
    fetch_->is_aborted = true;
  } else if (fetch_->idle_ticks % context_.config.election_ticks == 0) {
    if (!fetch_->listing || fetch_->has_file()) {
      RequestEcho();
    } else if (fetch_->loan) {
      fetch_->loan->Send();
    }
  }
}

std::optional<CheckpointFetcher::Fetched> CheckpointFetcher::Turn() {
  if (std::optional<ReusableFiles> kept = scanning_.Take()) {
    reusable_ = *std::move(kept);
  }
  if (!fetch_) {
    return std::nullopt;
  }
  if (auto loan = fetch_->loan ? fetch_->loan->Take() : std::nullopt) {
    SettleLoan(*std::move(loan));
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
    // If an object is damaged, the sender finds that out only by reading it.
    skips_loan_ = fetch_->borrowed.has_value();
    fetch_->finished.clear();  // A file may be corrupt despite its mark, so reuse none.
    fetch_->is_aborted = true;
  }
  if (const std::optional<Result<void>> wrote = writing_.Take()) {
    const bool lacks_space = !*wrote && wrote->error().code == ErrorCode::kNoSpace;
    oversized_snapshot_ = lacks_space ? std::optional(fetch_->state.index) : std::nullopt;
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
  if (!fetch.is_loan_settled && !fetch.loan) {
    ConsiderLoan();
  }
  if (!fetch.is_loan_settled) {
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

void CheckpointFetcher::ConsiderLoan() {
  Fetch& fetch = *fetch_;
  if (loan_pause_ticks_ > 0) {
    return;
  }
  fetch.is_loan_settled =
      std::exchange(skips_loan_, false) || !exceeds_limit_(TableBytesOf(*fetch.listing));
  if (!fetch.is_loan_settled) {
    loans_ = std::max<std::uint64_t>(loans_ + 1, 1);
    fetch.loan.emplace(context_, fetch.from, fetch.checkpoint, loans_).Send();
  }
}

void CheckpointFetcher::SettleLoan(Result<ObjectList> loan) {
  Fetch& fetch = *fetch_;
  fetch.is_loan_settled = true;
  if (loan) {
    loan_failure_.clear();
    fetch.borrowed = *std::move(loan);
    std::erase_if(*fetch.listing, IsTable);
    return;
  }
  const Error& error = loan.error();
  if (error.code == ErrorCode::kUnavailable && ++fetch.outages * kLoanPause <= kLoanPatience) {
    fetch.is_loan_settled = false;
  } else {
    // The text may name the loan, which is another one each time.
    WarnOnce(error.context.substr(0, error.context.find(kLoanPrefix)),
             "cannot borrow the tables of " + NodeLabel(fetch.from) + ", and so needs " +
                 text::RoundedSize(TableBytesOf(*fetch.listing)) +
                 " of disk space beyond the local limit: " + error.context +
                 (error.code == ErrorCode::kUnsupported
                      ? ""
                      : "; check that all members have the same archive URL and key"));
  }
  loan_pause_ticks_ = kLoanPause * context_.config.election_ticks;
  fetch.loan->Return();
  fetch.loan.reset();
}

void CheckpointFetcher::WarnOnce(const std::string& cause, const std::string& text) {
  if (std::exchange(loan_failure_, cause) != cause) {
    context_.node.warn(text);
  }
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
    FIRN_TRY(context_.files.CreateDirectory(fetch_->path));
    return fetch_->borrowed ? WriteObjectList(context_.files, fetch_->path, *fetch_->borrowed)
                            : Result<void>();
  });
}

// Verifies that the store is intact and matches the snapshot, since the switch is irreversible. The
// lender has checked borrowed tables before their upload, and to read them would take too long.
Result<std::unique_ptr<StateMachine>> CheckpointFetcher::OpenAndVerify() const {
  FIRN_TRY(context_.files.SyncDirectory(fetch_->path));
  FIRN_TRY_ASSIGN(std::unique_ptr<StateMachine> machine, OpenStore(context_.node, fetch_->store));
  if (!fetch_->borrowed) {
    FIRN_TRY(machine->engine().Verify());
  }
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
  if (aborted->loan) {
    aborted->loan->Return();
    loan_pause_ticks_ = aborted->borrowed ? kLoanPause * context_.config.election_ticks : 0;
  }
  if (aborted->path.empty()) {
    return;
  }
  if (aborted->must_free_space || aborted->borrowed ||
      aborted->finished.size() <= reusable_.size()) {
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
