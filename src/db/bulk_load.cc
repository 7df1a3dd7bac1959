// SPDX-License-Identifier: Apache-2.0
#include "db/bulk_load.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/check.h"
#include "db/database_handle.h"
#include "db/load_commit.h"
#include "db/load_tables.h"
#include "db/tree/view.h"
#include "format/entry.h"

namespace firn {
namespace {

// Like a put, a load must leave the reserve to deletes.
Result<void> CheckRoomForLoad(const BulkLoadTarget& target) {
  target.reserve.Update(ContentsOf(*target.state.view()), SpaceReserve::Files::kKeep);
  return target.reserve.refuses_puts() ? target.reserve.PutError() : Result<void>();
}

}  // namespace

class internal::OpenBulkLoad {
 public:
  OpenBulkLoad(BulkLoadTarget target, Keyspaces::Reference keyspace, SequenceNumber sequence,
               std::shared_ptr<const void> registration)
      : target_(std::move(target)),
        keyspace_(std::move(keyspace)),
        lock_(target_.state.tree.view().Hold().lock),
        registration_(std::move(registration)),
        tables_(std::in_place, target_.state, sequence) {}

  // Without `expire_after`, the value has the keyspace's lifetime.
  Result<void> PutFor(std::string_view key, std::string_view value,
                      std::optional<std::chrono::milliseconds> expire_after) {
    const UnixTime usual(keyspace_ != nullptr ? keyspace_->expire_after_ms.load() : 0);
    const auto lifetime = expire_after.value_or(usual.count() > 0 ? usual : kNeverExpires);
    return lifetime == kNeverExpires
               ? Put(key, value, std::nullopt)
               : Put(key, value, EndAfter(target_.engine->UnixNow(), lifetime));
  }

  Result<void> PutUntil(std::string_view key, std::string_view value, UnixTime wall_time) {
    return Put(key, value, Shifted(wall_time, -target_.engine->WallOffset()));
  }

  Result<void> Put(std::string_view key, std::string_view value, std::optional<UnixTime> expires) {
    FIRN_TRY(target_.engine->CheckOpen());
    target_.state.setup.housekeeping->Wake();  // It watches the disk fill.
    if (target_.reserve.IsUpdateDueAfter(key.size() + value.size()) ||
        target_.reserve.refuses_puts()) {
      FIRN_TRY(CheckRoomForLoad(target_));
    }
    std::string stored = (keyspace_ != nullptr ? keyspace_->prefix : "") + std::string(key);
    if (!tables_ || (last_key_ && stored <= *last_key_) || stored.size() > kKeyBytesMax ||
        value.size() > kValueBytesMax || (keyspace_ == nullptr && IsKeyspaceKey(key))) {
      return Error{ErrorCode::kInvalidArgument,
                   "bulk load keys must be ascending, valid for Put, and added before Finish"};
    }
    const std::string expiring = expires ? WithExpiry(*expires, value) : std::string();
    FIRN_TRY(tables_->Add({.key = stored,
                           .sequence = {},
                           .kind = expires ? Kind::kPutWithExpiry : Kind::kPut,
                           .value = expires ? expiring : value}));
    last_key_ = std::move(stored);
    return {};
  }

  Result<void> Finish() {
    if (!tables_) {
      return Error{ErrorCode::kInvalidArgument, "the bulk load has ended: start a new one"};
    }
    const Result<void> committed = Commit();
    tables_.reset();
    registration_.reset();
    lock_.reset();
    return committed;
  }

 private:
  Result<void> Commit() {
    FIRN_TRY(target_.engine->CheckOpen());
    FIRN_TRY(tables_->EndTable());
    FIRN_TRY(CheckRoomForLoad(target_));
    return tables_->files().empty() ? Result<void>() : CommitLoad(target_, keyspace_, *tables_);
  }

  const BulkLoadTarget target_;
  const Keyspaces::Reference keyspace_;
  // The next open of the directory would use the names of this load's files again.
  std::shared_ptr<const FileLock> lock_;
  std::shared_ptr<const void> registration_;  // In the SnapshotList.
  std::optional<LoadTables> tables_;          // Empty once the load has ended.
  std::optional<std::string> last_key_;
};

Result<BulkLoad> StartBulkLoad(BulkLoadTarget target, Keyspaces::Reference keyspace) {
  FIRN_TRY(target.state.CheckOpen());
  FIRN_TRY(CheckRoomForLoad(target));
  std::shared_ptr<const void> registration = target.state.snapshots.RegisterBulkLoad();
  FIRN_TRY_ASSIGN(const SequenceNumber sequence, target.writes.ReserveSequence());
  return BulkLoad(std::make_unique<internal::OpenBulkLoad>(std::move(target), std::move(keyspace),
                                                           sequence, std::move(registration)));
}

Result<BulkLoad> Database::BeginBulkLoad() {
  FIRN_TRY(handle().RequireEngine("a bulk load", "write batches, or run 'firn load'"));
  return handle().engine().BeginBulkLoad(handle().keyspace());
}

BulkLoad::BulkLoad(std::unique_ptr<internal::OpenBulkLoad> implementation)
    : implementation_(std::move(implementation)) {}
BulkLoad::BulkLoad(BulkLoad&&) noexcept = default;
BulkLoad& BulkLoad::operator=(BulkLoad&&) noexcept = default;
BulkLoad::~BulkLoad() = default;
Result<void> BulkLoad::Put(std::string_view key, std::string_view value) {
  return implementation_->PutFor(key, value, std::nullopt);
}
Result<void> BulkLoad::PutWithExpiry(std::string_view key, std::string_view value,
                                     std::chrono::milliseconds expire_after) {
  return implementation_->PutFor(key, value, expire_after);
}
Result<void> BulkLoad::Put(std::string_view key, std::string_view value,
                           std::chrono::system_clock::time_point expires) {
  return implementation_->PutUntil(key, value, UnixTimeOf(expires));
}
Result<void> BulkLoad::Finish() { return implementation_->Finish(); }

}  // namespace firn
