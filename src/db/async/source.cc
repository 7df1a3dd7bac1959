// SPDX-License-Identifier: Apache-2.0
#include "db/async/source.h"

#include <algorithm>
#include <iterator>
#include <span>
#include <string_view>
#include <utility>

#include "db/async/cursor.h"
#include "db/async/local_write.h"
#include "db/database_handle.h"
#include "db/read/snapshot_handle.h"
#include "db/remote/read_view.h"
#include "db/remote/spans.h"
#include "db/remote/task_runner.h"

namespace firn::async {
namespace {

using internal::DatabaseHandle;

Task<Values> ReadLocalKeys(const KeyRead& read, const Snapshot* snapshot) {
  return Offload(JobKind::kRead, [&read, snapshot] {
    const std::vector<std::string_view> keys(read.keys.begin(), read.keys.end());
    return DatabaseHandle::Of(*read.keyspace)
        .MultiGet(keys, {.snapshot = snapshot, .fill_cache = read.fill_cache}, read.mode);
  });
}

Task<Values> ReadLatestKeys(KeyRead read) {
  const DatabaseHandle& database = DatabaseHandle::Of(*read.keyspace);
  if (database.remote() == nullptr) {
    co_return co_await ReadLocalKeys(read, nullptr);
  }
  const std::vector<std::string_view> keys(read.keys.begin(), read.keys.end());
  const remote::KeyspaceId keyspace = remote::IdOf(database.keyspace());
  co_return co_await remote::MultiGetOn(database.remote(), nullptr, keyspace, keys, read.mode);
}

Task<std::uint64_t> CountKeysIn(Handle keyspace, ScanOptions range) {
  const DatabaseHandle& database = DatabaseHandle::Of(*keyspace);
  if (database.remote() != nullptr) {
    co_return co_await remote::CountOn(database.remote(), remote::IdOf(database.keyspace()), range);
  }
  const auto job = [&] { return keyspace->Count(range); };
  co_return co_await Offload(JobKind::kRead, job);
}

class LatestSource final : public MergingSource {
 public:
  explicit LatestSource(Gets gets) : MergingSource(gets) {}

  Task<Values> MultiGet(KeyRead read) override {
    return gets() == Gets::kMerged ? MergingSource::MultiGet(std::move(read))
                                   : ReadLatestKeys(std::move(read));
  }

  Task<std::uint64_t> Count(Handle keyspace, ScanOptions range) override {
    range.snapshot = nullptr;
    return CountKeysIn(std::move(keyspace), std::move(range));
  }

  std::shared_ptr<Cursor> Scan(Handle keyspace, ScanOptions range, ReadMode mode) override {
    range.snapshot = nullptr;
    auto cursor = std::make_shared<Cursor>(shared_from_this(), 0, range.reverse, mode);
    const DatabaseHandle& database = DatabaseHandle::Of(*keyspace);
    if (database.remote() != nullptr) {
      cursor->Attach(remote::NewPagedIterator(remote::ViewFor(database.remote(), nullptr),
                                              database.keyspace(), range),
                     /*needs_state=*/true);
    } else {
      cursor->Attach(keyspace->NewIterator(range));
    }
    return cursor;
  }

  Task<Access> Enter(std::size_t /*steps*/) override { return ReadyTask<Access>(Access()); }

 private:
  Task<Values> Fetch(const KeyRead& read, const Access& /*access*/) override {
    return ReadLatestKeys(read);
  }
};

Snapshot SnapshotWithoutBlocking(const Database& database) {
  if (!database.is_remote()) {
    return database.TakeSnapshot();
  }
  auto view = std::make_shared<remote::ReadView>(DatabaseHandle::Of(database).remote(),
                                                 remote::ReadView::Use::kSnapshot);
  return Snapshot(std::make_shared<internal::SnapshotHandle>(std::move(view), SequenceNumber{}));
}

// A large write would be copied, and would keep the others waiting.
Task<void> TryWithOthers(LocalWrite& write) {
  constexpr std::size_t kJoinedBytesMax = 64 << 10;
  TaskRunner* const runner = co_await CurrentRunner();
  if (runner != nullptr && write.batch.bytes() <= kJoinedBytesMax) {
    FIRN_CO_TRY(co_await runner->JoinWrites(write));
  }
  co_return {};
}

// Such an error may concern one call alone.
bool MayBeOwnError(const Error& error) {
  return error.code == ErrorCode::kInvalidArgument || error.code == ErrorCode::kUnsupported ||
         error.code == ErrorCode::kCorruption || error.code == ErrorCode::kIo;
}

}  // namespace

Handle ShareHandle(const Database& database) {
  const DatabaseHandle& handle = DatabaseHandle::Of(database);
  constexpr auto kLeavesOpen = DatabaseHandle::OnDestruction::kLeavesOpen;
  return std::make_shared<const Database>(
      handle.remote() != nullptr
          ? std::make_unique<DatabaseHandle>(handle.remote(), handle.keyspace(), kLeavesOpen)
          : std::make_unique<DatabaseHandle>(handle.engine_reference(), handle.keyspace(),
                                             kLeavesOpen));
}

Task<void> Write(Handle keyspace, WriteBatch batch, WriteOptions options) {
  const DatabaseHandle& database = DatabaseHandle::Of(*keyspace);
  if (batch.bytes() == 0) {
    co_return {};
  }
  if (database.remote() != nullptr) {
    FIRN_CO_TRY_ASSIGN(std::vector<remote::Mutation> mutations, database.MutationsOf(batch));
    co_return co_await database.remote()->Write(std::move(mutations), options);
  }
  LocalWrite write{.database = database, .batch = batch};
  write.joined.options = options;
  FIRN_CO_TRY(co_await TryWithOthers(write));
  if (write.joined.outcome) {
    co_return *std::move(write.joined.outcome);
  }
  const auto job = [&] { return database.Write(batch, options); };
  co_return co_await Offload(JobKind::kWrite, job);
}

Task<std::int64_t> Increment(Handle keyspace, std::string key, std::int64_t number,
                             WriteOptions options) {
  const DatabaseHandle& database = DatabaseHandle::Of(*keyspace);
  if (database.remote() != nullptr) {
    const remote::KeyspaceId id = remote::IdOf(database.keyspace());
    co_return co_await database.remote()->Increment(id, key, number, options);
  }
  WriteBatch batch;
  batch.Add(key, number);
  LocalWrite write{.database = database, .batch = batch};
  write.joined.options = options;
  FIRN_CO_TRY(co_await TryWithOthers(write));
  if (write.joined.outcome) {
    FIRN_CO_TRY(*std::move(write.joined.outcome));
    co_return write.joined.request.sum;
  }
  const auto job = [&] { return database.Increment(key, number, options); };
  co_return co_await Offload(JobKind::kWrite, job);
}

void Source::Access::NoteOutcome(const Error* error) const {
  if (hold_request != nullptr && error != nullptr && error->code == ErrorCode::kUnavailable &&
      *error != CancelledCall()) {
    hold_request->NoteOutage();
  }
}

std::shared_ptr<Source> LatestState(Gets gets) { return std::make_shared<LatestSource>(gets); }

Task<void> EnterAndLeave(std::shared_ptr<Source> source) {
  FIRN_CO_TRY(co_await source->Enter(0));
  co_return {};
}

// The keys of several calls. The first call that gets its turn reads them all.
struct MergingSource::MergedRead {
  struct Part {
    std::ptrdiff_t begin;
    std::ptrdiff_t end;
    std::optional<Result<Values>> outcome{};
  };

  KeyRead read;
  std::size_t steps = 0;
  std::vector<Part> parts{};
  std::size_t parts_per_fetch = SIZE_MAX;
  std::shared_ptr<Turns> turns = std::make_shared<Turns>();
  bool has_begun = false;
};

// A read that cannot take these keys takes no later ones either, so the list stays short.
std::shared_ptr<MergingSource::MergedRead> MergingSource::FindReadToJoin(const KeyRead& read) {
  constexpr std::size_t kMergedKeysMax = 1'000;
  constexpr std::size_t kWaitingReadsMax = 64;
  std::shared_ptr<MergedRead> found;
  std::erase_if(waiting_reads_, [&](const std::weak_ptr<MergedRead>& each) {
    const std::shared_ptr<MergedRead> other = each.lock();
    if (other == nullptr || other->has_begun || other->steps != steps()) {
      return true;
    }
    if (other->read.keyspace != read.keyspace || other->read.mode != read.mode) {
      return false;
    }
    found = other->read.keys.size() + read.keys.size() <= kMergedKeysMax ? other : nullptr;
    return found == nullptr;
  });
  if (waiting_reads_.size() > kWaitingReadsMax) {
    waiting_reads_.erase(waiting_reads_.begin());
  }
  return found;
}

Task<Values> MergingSource::MultiGet(KeyRead read) {
  const std::ptrdiff_t count = std::ssize(read.keys);
  std::shared_ptr<MergedRead> merged = FindReadToJoin(read);
  if (merged != nullptr) {
    std::ranges::move(read.keys, std::back_inserter(merged->read.keys));
  } else {
    merged = std::make_shared<MergedRead>(MergedRead{.read = std::move(read), .steps = steps()});
    if (gets_ == Gets::kMerged) {
      waiting_reads_.push_back(merged);
    }
  }
  const std::ptrdiff_t end = std::ssize(merged->read.keys);
  const std::size_t part = merged->parts.size();
  merged->parts.push_back({end - count, end});
  return ReadPart(std::static_pointer_cast<MergingSource>(shared_from_this()), std::move(merged),
                  part);
}

Task<Values> MergingSource::ReadPart(std::shared_ptr<MergingSource> self,
                                     std::shared_ptr<MergedRead> merged, std::size_t part) {
  FIRN_CO_TRY_ASSIGN(const Access access, co_await self->Enter(merged->steps));
  FIRN_CO_TRY_ASSIGN(const Turns::Turn turn, co_await merged->turns->Take());
  merged->has_begun = true;
  std::optional<Result<Values>>& outcome = merged->parts[part].outcome;
  while (!outcome) {
    FIRN_CO_TRY(co_await self->FetchParts(*merged, part, access));
  }
  co_return *std::move(outcome);
}

// After an error that one call may have caused, the next fetch has half as many. So one bad key
// among n costs O(log n) fetches. Fails only if this call was cancelled.
Task<void> MergingSource::FetchParts(MergedRead& merged, std::size_t first, const Access& access) {
  std::span<MergedRead::Part> parts = std::span(merged.parts).subspan(first);
  parts = parts.first(std::min(parts.size(), merged.parts_per_fetch));
  const std::ptrdiff_t offset = parts.front().begin;
  std::optional<KeyRead> some;
  if (parts.size() < merged.parts.size()) {
    const auto keys = merged.read.keys.begin();
    some = {merged.read.keyspace, {keys + offset, keys + parts.back().end}, merged.read.mode};
  }
  const KeyRead& read = some ? *some : merged.read;
  Result<Values> values = co_await Fetch(read, access);
  access.NoteOutcome(values ? nullptr : &values.error());
  if (!values && values.error() == CancelledCall()) {
    co_return values.error();
  }
  if (!values && parts.size() > 1 && MayBeOwnError(values.error())) {
    merged.parts_per_fetch = parts.size() / 2;
    co_return {};
  }
  merged.parts_per_fetch = values ? 2 * parts.size() : parts.size();
  for (MergedRead::Part& part : parts) {
    if (values) {
      const auto own = std::make_move_iterator(values->begin() + (part.begin - offset));
      part.outcome.emplace(Values(own, own + (part.end - part.begin)));
    } else {
      part.outcome.emplace(values.error());
    }
  }
  co_return {};
}

SnapshotSource::SnapshotSource(const Database& database)
    : SnapshotSource(SnapshotWithoutBlocking(database)) {}

SnapshotSource::SnapshotSource(const Snapshot& snapshot)
    : FixedSource(snapshot.handle().remote() != nullptr,
                  snapshot.handle().remote() != nullptr ? Gets::kMerged : Gets::kSeparate),
      snapshot_(snapshot),
      view_(snapshot.handle().remote()) {}

Task<void> SnapshotSource::Open() { return EnterAndLeave(shared_from_this()); }

bool SnapshotSource::HasViewOf(const Snapshot& snapshot) const {
  return view_ != nullptr && view_ == snapshot.handle().remote();
}

std::uint64_t SnapshotSource::sequence() const {
  return is_remote() ? view_->point().revision : snapshot_.sequence();
}

Task<Source::Access> SnapshotSource::Enter(std::size_t /*steps*/) {
  if (view_ != nullptr) {
    FIRN_CO_TRY_ASSIGN(const Turns::Turn turn, co_await opening_->Take());
    FIRN_CO_TRY(co_await view_->Open());
  }
  co_return Access();
}

Result<std::shared_ptr<remote::ReadView>> SnapshotSource::ViewOf(const Database& keyspace) const {
  const std::shared_ptr<remote::RemoteDatabase>& database = DatabaseHandle::Of(keyspace).remote();
  if (database.get() != &view_->database()) {
    return internal::OtherDatabase();
  }
  FIRN_TRY(database->CheckOpen());
  return view_;
}

Task<Values> SnapshotSource::Fetch(const KeyRead& read, const Access& /*access*/) {
  if (!is_remote() && read.keyspace->is_remote()) {
    co_return internal::OtherDatabase();
  }
  if (!is_remote()) {
    co_return co_await ReadLocalKeys(read, &snapshot_);
  }
  FIRN_CO_TRY(ViewOf(*read.keyspace));
  const std::vector<std::string_view> keys(read.keys.begin(), read.keys.end());
  const remote::KeyspaceId keyspace = remote::IdOf(DatabaseHandle::Of(*read.keyspace).keyspace());
  co_return co_await view_->MultiGet(keyspace, keys, read.mode);
}

Task<std::uint64_t> SnapshotSource::Count(Handle keyspace, ScanOptions range) {
  return CountIn(std::static_pointer_cast<SnapshotSource>(shared_from_this()), std::move(keyspace),
                 std::move(range));
}

Task<std::uint64_t> SnapshotSource::CountIn(std::shared_ptr<SnapshotSource> self, Handle keyspace,
                                            ScanOptions range) {
  if (!self->is_remote()) {
    range.snapshot = &self->snapshot_;
    co_return co_await CountKeysIn(keyspace, range);
  }
  FIRN_CO_TRY(self->ViewOf(*keyspace));
  FIRN_CO_TRY_ASSIGN(ScanBounds bounds, BoundsOf(range));
  FIRN_CO_TRY(co_await self->Enter(0));
  const remote::KeyspaceId id = remote::IdOf(DatabaseHandle::Of(*keyspace).keyspace());
  co_return co_await self->view_->Count(id, std::move(bounds));
}

std::shared_ptr<Cursor> SnapshotSource::Scan(Handle keyspace, ScanOptions range, ReadMode mode) {
  auto cursor = std::make_shared<Cursor>(shared_from_this(), 0, range.reverse, mode);
  if (!is_remote()) {
    range.snapshot = &snapshot_;
    cursor->Attach(keyspace->NewIterator(range));
  } else {
    cursor->Attach(remote::NewPagedIterator(ViewOf(*keyspace),
                                            DatabaseHandle::Of(*keyspace).keyspace(), range),
                   /*needs_state=*/false);
  }
  return cursor;
}

}  // namespace firn::async
