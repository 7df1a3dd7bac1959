// SPDX-License-Identifier: Apache-2.0
//
// The public Database API. It forwards to Engine, through DatabaseHandle when user keys must be
// translated to stored keys, or to db/remote.
#include "firn/database.h"

#include <optional>
#include <utility>

#include "base/check.h"
#include "base/random.h"
#include "db/database_handle.h"
#include "db/directory/location.h"
#include "db/engine.h"
#include "db/engine_core.h"
#include "db/open.h"
#include "db/open_remote.h"
#include "db/option_values.h"
#include "db/read/count_keys.h"
#include "db/read/snapshot_handle.h"
#include "db/recorded_options.h"
#include "db/remote/read_view.h"
#include "db/remote/remote_iterator.h"
#include "db/remote/spans.h"
#include "db/shared_resources.h"
#include "db/write/write_path.h"
#include "env/posix_file_system.h"
#include "env/thread_scheduler.h"
#include "env/url.h"
#include "env/volatile_file_system.h"
#include "firn/open_options.h"
#include "firn/resources.h"
#include "format/entry.h"

namespace firn {
namespace {

[[gnu::noinline]] Result<std::optional<std::string>> GetRemotely(
    const internal::DatabaseHandle& database, std::string_view key, const ReadOptions& options,
    ReadMode mode) {
  // MultiGet would ask the mirror too, but its allocations take half as long as a local read.
  if (remote::Mirror* const mirror = database.remote()->mirror();
      mirror != nullptr && options.snapshot == nullptr) {
    if (std::optional<std::string> value;
        mirror->GetLatest(remote::IdOf(database.keyspace()), {&key, 1}, mode, {&value, 1})) {
      return value;
    }
  }
  FIRN_TRY_ASSIGN(auto values, database.MultiGet({&key, 1}, options, mode));
  return std::move(values.front());
}

[[gnu::noinline]] Result<std::optional<PinnedValue>> Pinned(
    Result<std::optional<std::string>> read) {
  FIRN_TRY_ASSIGN(std::optional<std::string> value, std::move(read));
  if (!value) {
    return std::optional<PinnedValue>();
  }
  auto owned = std::make_unique<const std::string>(*std::move(value));
  const std::string_view view = *owned;
  const auto destroy = [](const void* holder) {
    std::default_delete<const std::string>()(static_cast<const std::string*>(holder));
  };
  return std::optional(PinnedValue(view, {owned.release(), destroy}));
}

}  // namespace

const internal::DatabaseHandle& internal::ClosedHandle() {
  struct Closed {
    internal::DatabaseHandle handle{MakeClosedEngine(
        {.files = std::make_shared<VolatileFileSystem>(), .scheduler = MakeThreadScheduler(1)})};
  };
  static constinit OncePerProcess<Closed> closed;
  return closed.Get().handle;
}

Snapshot::Snapshot(std::shared_ptr<const internal::SnapshotHandle> handle)
    : handle_(std::move(handle)) {}

std::uint64_t Snapshot::sequence() const { return handle().sequence().value; }

Result<void> Snapshot::status() const {
  return handle().remote() != nullptr ? handle().remote()->status() : Result<void>();
}

Result<Database> OpenOptions::Open(const std::string& directory) const {
  FIRN_TRY(values_->status);
  if (!options().in_memory) {
    if (IsClusterUrl(directory)) {
      return OpenRemote(directory, *values_);
    }
    if (values_->is_durability_named && options().durability == Durability::kDisk &&
        !options().wal) {
      return Error{ErrorCode::kInvalidArgument, "option durability cannot be kDisk with wal off"};
    }
    FIRN_TRY(CheckDatabaseLocation(directory, options().create_if_missing && !options().read_only));
  }
  if (values_->open_archived != nullptr) {
    return values_->open_archived(directory, *values_);
  }
  OptionValues used = *values_;
  Environment environment = SystemEnvironment(used);
  FIRN_TRY_ASSIGN(std::shared_ptr<Engine> engine,
                  Engine::Open(std::move(environment), directory, used.options));
  return DatabaseOf(std::move(engine));
}

Environment SystemEnvironment(OptionValues& values) {
  Options& used = values.options;
  if (used.resources != nullptr) {
    while (used.resources->shared().is_inherited()) {
      used.resources = used.resources->shared().Replacement();
    }
    used.background_threads = used.resources->shared().background_threads();
  }
  Environment environment{.files = PosixFileSystem(),
                          .scheduler = used.resources != nullptr
                                           ? used.resources->shared().MakeScheduler()
                                           : MakeThreadScheduler(used.background_threads),
                          .seed = EntropySeed(),
                          .merge_operators = values.merge_operators,
                          .extended = values.extended,
                          .recorded_options = EncodeRecordedOptions(used)};
  if (used.in_memory) {
    environment.copies = std::exchange(environment.files, std::make_shared<VolatileFileSystem>());
    used.wal = false;
  }
  environment.logs_events = !used.in_memory;
  environment.holds_reserve = !used.in_memory;
  return environment;
}

Database DatabaseOf(std::shared_ptr<Engine> engine) {
  engine->keyspaces().Load();
  return Database(std::make_unique<internal::DatabaseHandle>(std::move(engine)));
}

Database::Database(std::unique_ptr<internal::DatabaseHandle> handle) : handle_(std::move(handle)) {}
Database::Database() noexcept = default;
Database::Database(Database&&) noexcept = default;
Database& Database::operator=(Database&&) noexcept = default;
Database::~Database() = default;

bool Database::is_remote() const { return handle_ != nullptr && handle_->remote() != nullptr; }

bool Database::is_open() const {
  if (is_remote()) {
    return handle_->remote()->CheckOpen().has_value();
  }
  return handle_ != nullptr && handle_->engine().IsOpen();
}

Result<Database> Database::Keyspace(std::string_view name) const {
  if (is_remote()) {
    return Keyspace(name, {});
  }
  FIRN_TRY_ASSIGN(firn::Keyspaces::Reference keyspace, handle().engine().keyspaces().Open(name));
  return Database(std::make_unique<internal::DatabaseHandle>(
      handle().engine_reference(), std::move(keyspace),
      internal::DatabaseHandle::OnDestruction::kLeavesOpen));
}

Result<Database> Database::Keyspace(std::string_view name, const KeyspaceOptions& options) const {
  if (is_remote()) {
    FIRN_TRY_ASSIGN(firn::Keyspaces::Reference keyspace,
                    handle().remote()->OpenKeyspace(name, options));
    return Database(std::make_unique<internal::DatabaseHandle>(
        handle().remote(), std::move(keyspace),
        internal::DatabaseHandle::OnDestruction::kLeavesOpen));
  }
  FIRN_TRY(handle().engine().keyspaces().SetOptions(name, options));
  return Keyspace(name);
}

Result<void> Database::DropKeyspace(std::string_view name) {
  if (is_remote()) {
    return handle().remote()->DropKeyspace(name);
  }
  EngineCore& core = handle().engine().core();
  FIRN_TRY(core.state.CheckOpen());
  FIRN_TRY_ASSIGN(const std::string operations, core.keyspaces.DropOperations(name));
  const auto drop = [&] { return core.keyspaces.Drop(name); };
  return core.writes != nullptr ? core.writes->gate().Pass(operations, drop) : drop();
}

Result<std::vector<std::string>> Database::Keyspaces() const {
  if (is_remote()) {
    return handle().remote()->connection().ListKeyspaces();
  }
  return handle().engine().keyspaces().Names();
}

Result<void> Database::Close() {
  const bool is_root = handle().keyspace() == (is_remote() ? handle().remote()->root() : nullptr);
  return is_root ? handle().CloseDatabase() : Sync();
}

Result<void> Database::Put(std::string_view key, std::string_view value,
                           const WriteOptions& options) {
  if (options.expire_after) [[unlikely]] {
    WriteBatch batch;
    batch.Put(key, value);
    return handle().Write(batch, options);
  }
  CommitRequest request;
  request.key = key;
  request.value = value;
  return handle().Write(request, options);
}

Result<void> Database::Merge(std::string_view key, std::string_view operand,
                             const WriteOptions& options) {
  WriteBatch batch;
  batch.Merge(key, operand);
  return handle().Write(batch, options);
}

Result<void> Database::Add(std::string_view key, std::int64_t number, const WriteOptions& options) {
  WriteBatch batch;
  batch.Add(key, number);
  return handle().Write(batch, options);
}

Result<std::int64_t> Database::Increment(std::string_view key, std::int64_t number,
                                         const WriteOptions& options) {
  return handle().Increment(key, number, options);
}

Result<void> Database::Append(std::string_view key, std::string_view bytes,
                              const WriteOptions& options) {
  WriteBatch batch;
  batch.Append(key, bytes);
  return handle().Write(batch, options);
}

Result<void> Database::Delete(std::string_view key, const WriteOptions& options) {
  CommitRequest request;
  request.kind = Kind::kDelete;
  request.key = key;
  return handle().Write(request, options);
}

Result<void> Database::DeleteRange(std::string_view lower, std::optional<std::string_view> upper,
                                   const WriteOptions& options) {
  WriteBatch batch;
  batch.DeleteRange(lower, upper);
  return handle().Write(batch, options);
}

Result<void> Database::Write(const WriteBatch& batch, const WriteOptions& options) {
  if (options.expire_after) {
    return internal::ExpiryOfBatch();
  }
  // A moved-from batch has a count, but no operations.
  return batch.bytes() == 0 ? Result<void>() : handle().Write(batch, options);
}

Result<WriteOutcome> Database::Settle(std::string_view write_id) const {
  if (!is_remote()) {
    return Error{ErrorCode::kInvalidArgument,
                 "only writes to a cluster have IDs: open the cluster's URL to settle one"};
  }
  return handle().remote()->Settle(write_id);
}

Result<BackupInfo> Database::Backup(const std::string& folder) {
  FIRN_TRY(handle().RequireEngine("a backup to a folder", "run 'firn backup'"));
  FIRN_TRY(RequireLocalPath(*PosixFileSystem(), folder));
  return handle().engine().Backup(folder);
}

Result<void> Database::SetOptions(const MutableOptions& changed) {
  return is_remote() ? handle().remote()->CheckOpen() : handle().engine().SetOptions(changed);
}

Result<void> Database::Sync() {
  return is_remote() ? handle().remote()->CheckOpen() : handle().engine().Sync();
}

Result<std::optional<std::string>> Database::Get(std::string_view key,
                                                 const ReadOptions& options) const {
  if (handle().remote() != nullptr) [[unlikely]] {
    return GetRemotely(handle(), key, options, ReadMode::kValues);
  }
  std::string buffer;
  FIRN_TRY_ASSIGN(key, handle().StoredKey(key, buffer));
  FIRN_TRY_ASSIGN(TracedRead read, handle().engine().Get(key, options));
  return std::move(read.value);
}

Result<std::optional<PinnedValue>> Database::GetPinned(std::string_view key,
                                                       const ReadOptions& options) const {
  if (handle().remote() != nullptr) [[unlikely]] {
    return Pinned(GetRemotely(handle(), key, options, ReadMode::kValues));
  }
  std::string buffer;
  FIRN_TRY_ASSIGN(key, handle().StoredKey(key, buffer));
  return handle().engine().GetPinned(key, options);
}

Result<std::vector<std::optional<std::string>>> Database::MultiGet(
    std::span<const std::string_view> keys, const ReadOptions& options) const {
  return handle().MultiGet(keys, options, ReadMode::kValues);
}

Result<bool> Database::Contains(std::string_view key, const ReadOptions& options) const {
  if (handle().remote() != nullptr) [[unlikely]] {
    FIRN_TRY_ASSIGN(const auto value, GetRemotely(handle(), key, options, ReadMode::kKeysOnly));
    return value.has_value();
  }
  std::string buffer;
  FIRN_TRY_ASSIGN(key, handle().StoredKey(key, buffer));
  FIRN_TRY_ASSIGN(const TracedRead read, handle().engine().Get(key, options, ReadMode::kKeysOnly));
  return read.value.has_value();
}

Result<std::vector<bool>> Database::MultiContains(std::span<const std::string_view> keys,
                                                  const ReadOptions& options) const {
  FIRN_TRY_ASSIGN(const auto values, handle().MultiGet(keys, options, ReadMode::kKeysOnly));
  std::vector<bool> found;
  found.reserve(values.size());
  for (const std::optional<std::string>& value : values) {
    found.push_back(value.has_value());
  }
  return found;
}

Result<std::uint64_t> Database::Count(const ScanOptions& range) const {
  if (is_remote()) {
    return remote::CountOn(handle().remote(), remote::IdOf(handle().keyspace()), range).Wait();
  }
  return CountKeys(NewIterator(range));
}

Snapshot Database::TakeSnapshot() const {
  if (is_remote()) {
    const auto view =
        std::make_shared<remote::ReadView>(handle().remote(), remote::ReadView::Use::kSnapshot);
    static_cast<void>(view->Open().Wait());  // The snapshot's status reports a failure.
    return Snapshot(
        std::make_shared<internal::SnapshotHandle>(view, SequenceNumber{view->point().revision}));
  }
  return handle().engine().TakeSnapshot();
}

Iterator Database::NewIterator(const ScanOptions& options) const {
  if (handle().remote() != nullptr) [[unlikely]] {
    return remote::NewRemoteIterator(handle().remote(), handle().keyspace(), options);
  }
  return Iterator(handle().engine().core().reads.NewIterator(
      handle().Stored(options), handle().scope(), handle().CheckKeyspace()));
}

ScanRange Database::Scan(const ScanOptions& options) const {
  return ScanRange(NewIterator(options), options.reverse);
}

Result<FlushResult> Database::Flush() {
  FIRN_TRY(handle().RequireEngine("a flush", "every write is durable already"));
  return handle().engine().Flush();
}

Result<CompactionResult> Database::CompactRange(const ScanOptions& range) {
  FIRN_TRY(handle().RequireEngine("a manual compaction", "run 'firn compact'"));
  return handle().engine().CompactRange(handle().Stored(range));
}

Result<CompactionResult> Database::CompactRange(std::string_view lower,
                                                std::optional<std::string_view> upper) {
  return CompactRange({.lower = std::string(lower), .upper = std::optional<std::string>(upper)});
}

Result<CompactionResult> Database::CompactLevel(int level) {
  FIRN_TRY(handle().RequireEngine("a manual compaction", "run 'firn compact'"));
  return handle().engine().CompactLevel(level);
}

Result<void> Database::Checkpoint(const std::string& directory) {
  FIRN_TRY(handle().RequireEngine("a checkpoint", "run 'firn backup'"));
  FIRN_TRY(RequireLocalPath(*PosixFileSystem(), directory));
  FIRN_TRY(handle().engine().Checkpoint(directory));
  return {};
}

Result<std::uint64_t> Database::Verify() const {
  FIRN_TRY(handle().RequireEngine("verification", "the members check their own files"));
  return handle().engine().Verify();
}

Result<void> Database::SetScrub(const ScrubOptions& options) {
  FIRN_TRY(handle().RequireEngine("a scrub", "the members check their own files"));
  return handle().engine().SetScrub(options);
}

ScrubStatus Database::GetScrubStatus() const {
  return is_remote() || handle().engine().is_inherited() ? ScrubStatus{}
                                                         : handle().engine().GetScrubStatus();
}

std::optional<MirrorStatus> Database::GetMirrorStatus() const {
  remote::MirrorKeeper* const keeper = is_remote() ? handle().remote()->mirror_keeper() : nullptr;
  return keeper != nullptr ? std::optional(keeper->GetStatus()) : std::nullopt;
}

Result<RangeEstimate> Database::Estimate(std::string_view lower,
                                         std::optional<std::string_view> upper) const {
  if (is_remote()) {
    const remote::Query query{
        .span = remote::SpanOf(remote::IdOf(handle().keyspace()), lower, upper),
        .content = remote::Query::Content::kEstimate};
    FIRN_TRY_ASSIGN(const auto read, handle().remote()->Read({.queries = {query}}).Wait());
    return RangeEstimate{.bytes = read.results.front().bytes,
                         .entries = read.results.front().count};
  }
  ScanOptions range;
  range.lower = lower;
  range.upper = upper;
  return handle().engine().Estimate(handle().Stored(range));
}

std::vector<LevelInfo> Database::Levels() const {
  return is_remote() ? std::vector<LevelInfo>() : handle().engine().Levels();
}

std::vector<BlobFileInfo> Database::BlobFiles() const {
  return is_remote() ? std::vector<BlobFileInfo>() : handle().engine().BlobFiles();
}

Statistics Database::GetStatistics() const {
  return is_remote() || handle().engine().is_inherited() ? Statistics{}
                                                         : handle().engine().GetStatistics();
}

std::uint64_t Database::AppliedIndex() const {
  return is_remote() ? 0 : handle().engine().AppliedIndex();
}

WriteBatch& WriteBatch::For(const Database& keyspace) {
  sections_.push_back({.begin = operations_.size(),
                       .is_for_writer = false,
                       .keyspace = keyspace.handle().keyspace(),
                       .engine = keyspace.handle().identity()});
  return *this;
}

}  // namespace firn
