// SPDX-License-Identifier: Apache-2.0
#include "db/async/source.h"

#include <iterator>
#include <string_view>
#include <utility>

#include "db/async/cursor.h"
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

class LatestSource final : public Source {
 public:
  Task<Values> MultiGet(KeyRead read) override { return ReadLatestKeys(std::move(read)); }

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
};

// Such an error may concern one call alone.
bool MayBeOwnError(const Error& error) {
  return error.code == ErrorCode::kInvalidArgument || error.code == ErrorCode::kUnsupported ||
         error.code == ErrorCode::kCorruption || error.code == ErrorCode::kIo ||
         error == CancelledCall();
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
  const auto job = [&] { return database.Write(batch, options); };
  co_return co_await Offload(JobKind::kWrite, job);
}

void Source::Access::NoteOutcome(const Error* error) const {
  if (hold_request != nullptr && error != nullptr && error->code == ErrorCode::kUnavailable &&
      *error != CancelledCall()) {
    hold_request->NoteOutage();
  }
}

std::shared_ptr<Source> LatestState() { return std::make_shared<LatestSource>(); }

Task<void> EnterAndLeave(std::shared_ptr<Source> source) {
  FIRN_CO_TRY(co_await source->Enter(0));
  co_return {};
}

// The keys of neighbouring calls. The first call that gets its turn reads them all.
struct FixedSource::SharedRead {
  KeyRead read;
  std::size_t steps = 0;
  std::shared_ptr<Turns> turns = std::make_shared<Turns>();
  bool has_begun = false;
  std::optional<Result<Values>> outcome{};  // Unset after that: each call reads its own keys.
};

Task<Values> FixedSource::MultiGet(KeyRead read) {
  constexpr std::size_t kSharedKeysMax = 1'000;
  const std::size_t count = read.keys.size();
  std::shared_ptr<SharedRead> shared = last_read_.lock();
  if (shared != nullptr && !shared->has_begun && shared->steps == steps() &&
      shared->read.keyspace == read.keyspace && shared->read.mode == read.mode &&
      shared->read.keys.size() + count <= kSharedKeysMax) {
    std::ranges::move(read.keys, std::back_inserter(shared->read.keys));
  } else {
    shared = std::make_shared<SharedRead>(SharedRead{.read = std::move(read), .steps = steps()});
    last_read_ = is_remote_ ? shared : nullptr;
  }
  const std::size_t first = shared->read.keys.size() - count;
  return ReadPart(std::static_pointer_cast<FixedSource>(shared_from_this()), std::move(shared),
                  first, count);
}

Task<Values> FixedSource::ReadPart(std::shared_ptr<FixedSource> self,
                                   std::shared_ptr<SharedRead> shared, std::size_t first,
                                   std::size_t count) {
  FIRN_CO_TRY_ASSIGN(const Access access, co_await self->Enter(shared->steps));
  FIRN_CO_TRY_ASSIGN(Turns::Turn turn, co_await shared->turns->Take());
  if (!std::exchange(shared->has_begun, true)) {
    Result<Values> all = co_await self->Fetch(shared->read, access);
    access.NoteOutcome(all ? nullptr : &all.error());
    if (count == shared->read.keys.size()) {
      co_return all;
    }
    if (all || !MayBeOwnError(all.error())) {
      shared->outcome.emplace(std::move(all));
    }
  }
  const auto part_of = [first, count](auto& whole) {
    const auto begin = std::make_move_iterator(whole.begin() + static_cast<std::ptrdiff_t>(first));
    return std::decay_t<decltype(whole)>(begin, begin + static_cast<std::ptrdiff_t>(count));
  };
  if (shared->outcome) {
    if (!*shared->outcome) {
      co_return shared->outcome->error();
    }
    co_return part_of(**shared->outcome);
  }
  turn = {};
  const KeyRead own{shared->read.keyspace, part_of(shared->read.keys), shared->read.mode};
  co_return co_await self->Fetch(own, access);
}

SnapshotSource::SnapshotSource(const Database& database) : FixedSource(database.is_remote()) {
  if (is_remote()) {
    view_ = std::make_shared<remote::ReadView>(DatabaseHandle::Of(database).remote(),
                                               remote::ReadView::Use::kSnapshot);
  } else {
    local_.emplace(database.TakeSnapshot());
  }
}

SnapshotSource::SnapshotSource(const Snapshot& snapshot)
    : FixedSource(snapshot.handle().remote() != nullptr), view_(snapshot.handle().remote()) {
  if (!is_remote()) {
    local_.emplace(snapshot);
  }
}

Task<void> SnapshotSource::Open() { return EnterAndLeave(shared_from_this()); }

bool SnapshotSource::HasViewOf(const Snapshot& snapshot) const {
  return view_ != nullptr && view_ == snapshot.handle().remote();
}

std::uint64_t SnapshotSource::sequence() const {
  return local_ ? local_->sequence() : view_->point().revision;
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
  if (local_ && read.keyspace->is_remote()) {
    co_return internal::OtherDatabase();
  }
  if (local_) {
    co_return co_await ReadLocalKeys(read, &*local_);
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
  if (self->local_) {
    range.snapshot = &*self->local_;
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
  if (local_) {
    range.snapshot = &*local_;
    cursor->Attach(keyspace->NewIterator(range));
  } else {
    cursor->Attach(remote::NewPagedIterator(ViewOf(*keyspace),
                                            DatabaseHandle::Of(*keyspace).keyspace(), range),
                   /*needs_state=*/false);
  }
  return cursor;
}

}  // namespace firn::async
