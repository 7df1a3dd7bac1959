// SPDX-License-Identifier: Apache-2.0
#include "db/engine.h"

#include <atomic>
#include <cstdint>
#include <utility>

#include "base/check.h"
#include "db/engine_core.h"
#include "db/option_table.h"
#include "db/read/estimate.h"
#include "db/read/snapshot_handle.h"
#include "db/repair/verify.h"
#include "db/statistics.h"
#include "db/write/database_identity.h"

namespace firn {

EngineCore::EngineCore(Engine& engine, EngineState::Start start,
                       EngineState::AfterInstall after_install)
    : state(std::move(start), std::move(after_install)),
      keyspaces(state, reads,
                [&engine](std::string_view operations) {
                  CommitRequest request;
                  request.operations = operations;
                  // Keyspaces holds a mutex that a transaction may need.
                  request.bypasses_gate = true;
                  return engine.Write(request, {});
                }),
      identity(NewDatabaseIdentity()) {}

Engine::Engine(std::unique_ptr<EngineCore> core) : core_(std::move(core)) {}
Engine::~Engine() = default;

Result<void> Engine::Close() { return is_inherited() ? Result<void>() : Stop(); }

bool Engine::IsOpen() const { return core_->state.IsOpen(); }
Result<void> Engine::CheckOpen() const { return core_->state.CheckOpen(); }
bool Engine::is_inherited() const { return core_->state.mark.is_inherited(); }

Result<TracedRead> Engine::Get(std::string_view key, const ReadOptions& options,
                               ReadMode mode) const {
  return core_->reads.Get(key, options, mode);
}

Result<std::optional<TracedRead>> Engine::GetInMemory(std::string_view key,
                                                      const Snapshot* snapshot,
                                                      ReadMode mode) const {
  return core_->reads.GetInMemory(key, snapshot, mode);
}

bool Engine::has_cold_tables() const {
  const TableTier* const tier = core_->state.tree.tables().tier();
  return tier != nullptr && tier->has_evicted_tables();
}

Result<std::optional<PinnedValue>> Engine::GetPinned(std::string_view key,
                                                     const ReadOptions& options) const {
  return core_->reads.GetPinned(key, options);
}

Result<std::vector<std::optional<std::string>>> Engine::MultiGet(
    std::span<const std::string_view> keys, const ReadOptions& options, ReadMode mode) const {
  return core_->reads.MultiGet(keys, options, mode);
}

Result<std::vector<std::optional<std::string>>> Engine::MultiGetAt(
    std::span<const std::string_view> keys, std::span<const SequenceNumber> sequences,
    std::size_t bytes_max, ReadCaching caching) const {
  return core_->reads.MultiGetAt(keys, sequences, bytes_max, caching);
}

Iterator Engine::NewIterator(const ScanOptions& options) const {
  return Iterator(NewSequencedIterator(options));
}

std::unique_ptr<internal::DatabaseIterator> Engine::NewSequencedIterator(
    const ScanOptions& options) const {
  return core_->reads.NewIterator(options);
}

Snapshot Engine::SnapshotOf(const SnapshotPoint& taken, std::shared_ptr<const View> view) const {
  EngineState& state = core_->state;
  return Snapshot(std::make_shared<internal::SnapshotHandle>(
      shared_from_this(), state.snapshots, taken,
      ViewHold{.lock = state.tree.view().Hold().lock, .view = std::move(view)}));
}

std::optional<Snapshot> Engine::SnapshotAt(SequenceNumber sequence) const {
  const std::optional<SequenceNumber> taken = core_->state.snapshots.TakePast(sequence);
  return taken ? std::optional(SnapshotOf({*taken}, nullptr)) : std::nullopt;
}

Result<RangeEstimate> Engine::Estimate(const ScanOptions& range) const {
  FIRN_TRY(CheckOpen());
  FIRN_TRY_ASSIGN(const ScanBounds bounds, BoundsOf(range));
  const std::shared_ptr<const View> view = CurrentViewReference();
  if (view->follow_error != nullptr) {
    return *view->follow_error;
  }
  return EstimateRange(*view, bounds);
}

Result<void> Engine::SetOptions(const MutableOptions& changed) {
  const EngineState& state = core_->state;
  FIRN_TRY(state.CheckOpen());
  Options options = state.setup.options;
  options.memory_budget_bytes = state.memory->budget();
  options.memtable_bytes = state.memory->memtable_bytes();
  ApplyChanges(changed, options);
  FIRN_TRY(CheckOptions(options));
  if (changed.durability == Durability::kDisk && !options.wal && !options.in_memory) {
    return Error{ErrorCode::kInvalidArgument, "option durability cannot be kDisk with wal off"};
  }
  if (changed.memory_budget_bytes || changed.memtable_bytes) {
    state.memory->Resize(options.memory_budget_bytes, options.memtable_bytes);
  }
  ApplyChanges(changed, *state.setup.live);
  return {};
}

void Engine::SetMemtableBytes(std::size_t bytes) { core_->state.memory->SetMemtableBytes(bytes); }

Result<std::uint64_t> Engine::Verify() const {
  FIRN_TRY(CheckOpen());
  FIRN_TRY(CheckInvariants());
  return VerifyTables(core_->state);
}

Result<void> Engine::CheckInvariants() const { return CheckView(*CurrentViewReference()); }

Error Engine::ScrubNeedsWriter() {
  return {ErrorCode::kReadOnly,
          "a read-only database does no background work: call Verify instead of the scrub"};
}

std::optional<Error> Engine::damage() const {
  if (std::optional<Error> fatal = core_->state.background_error.damage()) {
    return fatal;
  }
  const Tree& tree = core_->state.tree;
  return tree.damage().empty() ? std::nullopt : tree.damage().First(*tree.version());
}

std::vector<LevelInfo> Engine::Levels() const { return ListLevels(core_->state); }
std::vector<BlobFileInfo> Engine::BlobFiles() const { return ListBlobFiles(core_->state); }

Statistics Engine::GetStatistics() const {
  return ReadStatistics(core_->state, core_->reads.counters());
}

EngineForReplica& Engine::for_replica() const {
  FIRN_CHECK(core_->for_replica != nullptr);
  return *core_->for_replica;
}

AppliedPoint Engine::Applied() const { return core_->state.tree.version()->applied(); }
std::shared_ptr<const View> Engine::CurrentViewReference() const { return core_->state.view(); }
Keyspaces& Engine::keyspaces() const { return core_->keyspaces; }
const Options& Engine::options() const { return core_->state.setup.options; }
const Clock& Engine::clock() const { return core_->state.setup.scheduler().clock(); }
UnixTime Engine::UnixNow() const { return core_->state.setup.UnixNow(); }
UnixTime Engine::WallOffset() const { return core_->state.setup.ReadMoment().offset; }
EngineObserver* Engine::observer() const { return core_->state.setup.environment.observer.get(); }

void Engine::ContinueTime(const TimeRecord& time) {
  core_->state.setup.time->Continue(time);
  core_->state.tree.StoreTime();
}

const std::shared_ptr<FileSystem>& Engine::files() const {
  return core_->state.setup.environment.files;
}

}  // namespace firn
