// SPDX-License-Identifier: Apache-2.0
#include "replica/state/store_view.h"

#include <algorithm>
#include <forward_list>
#include <utility>

#include "base/check.h"
#include "db/read/snapshot_handle.h"
#include "db/traced_multi_get.h"
#include "replica/state/recent_changes.h"
#include "replica/state/replica_state.h"

namespace firn {

StoreView::StoreView(std::shared_ptr<const Engine> engine, UnixTime now, UnixTime latest,
                     std::shared_ptr<const RecentChanges> recent_changes)
    : engine_(std::move(engine)),
      recent_changes_(std::move(recent_changes)),
      snapshot_(engine_->for_replica().TakeTimedSnapshot()),
      wall_offset_(recent_changes_ ? recent_changes_->wall_offset() : UnixTime{0}),
      opened_at_(now),
      due_(std::make_shared<std::atomic<UnixTime>>(std::max(now, latest))) {}

Result<StoreView> StoreView::AtWallTime(const std::shared_ptr<const Engine>& engine,
                                        UnixTime wall) {
  FIRN_TRY_ASSIGN(const ReplicaState state, DecodeReplicaState(engine->Applied().state));
  StoreView view(engine, ClusterTimeOf(wall, state.wall_offset()));
  view.wall_offset_ = state.wall_offset();
  view.CatchUpWithClock();
  return view;
}

UnixTime StoreView::time() const { return snapshot_.handle().time()->now(); }

// Another thread's catching up changes the time before it clears `due_`.
bool StoreView::MustReadAgain(UnixTime time_before) const {
  return snapshot_.handle().time()->earliest_expiry() <= due_->load() || time() != time_before;
}

void StoreView::CatchUpWithLog() const {
  SnapshotTime& time = *snapshot_.handle().time();
  time.AdvanceTo(std::min(due_->load(), time.current_until()));
  *due_ = UnixTime{0};
}

void StoreView::CatchUpWithClock() const {
  snapshot_.handle().time()->AdvanceTo(std::min(due_->load(), opened_at_));
  *due_ = UnixTime{0};
}

Result<void> StoreView::CheckNotTaken(const Span& key) const {
  if (IsKeyUnderMark(key)) {
    FIRN_TRY_ASSIGN(const DatabaseRow database, ReadDatabase());
    if (database.has_keyspaces) {
      return Error{ErrorCode::kInvalidArgument,
                   "keys that start with ff f1 52 4e a7 3c 9b e4 are reserved for keyspaces"};
    }
  }
  return {};
}

Result<TracedRead> StoreView::Get(std::uint32_t keyspace, std::string_view key,
                                  ReadMode mode) const {
  FIRN_TRY(CheckNotTaken(Span::Key(keyspace, key)));
  return engine_->Get(StoredKeyOf(keyspace, key), {.snapshot = &snapshot_}, mode);
}

Result<std::vector<TracedRead>> StoreView::MultiGet(std::span<const Span> keys,
                                                    std::size_t bytes_max, ReadMode mode) const {
  // Bounds the work that is wasted on keys whose values do not fit.
  constexpr std::size_t kKeysMax = 1'024;
  keys = keys.first(std::min(keys.size(), kKeysMax));
  std::forward_list<std::string> prefixed;
  std::vector<std::string_view> stored;
  stored.reserve(keys.size());
  for (const Span& key : keys) {
    FIRN_TRY(CheckNotTaken(key));
    stored.push_back(key.keyspace == kDefaultKeyspace
                         ? key.start
                         : prefixed.emplace_front(StoredKeyOf(key.keyspace, key.start)));
  }
  return MultiGetTraced(snapshot_, stored, bytes_max, mode);
}

Result<RangeEstimate> StoreView::Estimate(const Span& span) const {
  FIRN_TRY_ASSIGN(const DatabaseRow database, ReadDatabase());
  RangeEstimate sum;
  for (StoredRange& range : StoredRangesOf(span, database.has_keyspaces)) {
    ScanOptions bounds;
    bounds.lower = std::move(range.lower);
    bounds.upper = std::move(range.upper);
    FIRN_TRY_ASSIGN(const RangeEstimate estimate, engine_->Estimate(bounds));
    sum.bytes += estimate.bytes;
    sum.entries += estimate.entries;
  }
  return sum;
}

SpanCursor StoreView::Scan(const Span& span, SpanScan scan) const {
  scan.snapshot = &snapshot_;
  if (time() == UnixTime{0}) {
    scan.has_keyspaces = false;
  }
  return {*engine_, span, scan};
}

// A store without a time has never had the row.
Result<DatabaseRow> StoreView::ReadDatabase() const {
  return time() == UnixTime{0} ? DatabaseRow{} : ReadDatabaseRow(*engine_, &snapshot_);
}

Result<std::optional<KeyspaceRow>> StoreView::FindKeyspace(std::string_view name) const {
  FIRN_TRY_ASSIGN(const DatabaseRow database, ReadDatabase());
  if (!database.has_keyspaces || name.empty()) {
    return std::optional<KeyspaceRow>();
  }
  FIRN_TRY_ASSIGN(const TracedRead read,
                  engine_->Get(KeyspaceRowKey(name), {.snapshot = &snapshot_}));
  return DecodeKeyspaceRow(name, read.value);
}

Result<std::vector<StoreView::NamedKeyspace>> StoreView::ListKeyspaces(
    std::string_view after, std::size_t count_max) const {
  std::vector<NamedKeyspace> keyspaces;
  FIRN_TRY_ASSIGN(const DatabaseRow database, ReadDatabase());
  if (!database.has_keyspaces) {
    return keyspaces;
  }
  ScanOptions options;
  options.lower = KeyspaceRowKey(after) + '\0';
  options.upper = KeyspacePrefix(kFirstKeyspaceNumber);
  options.snapshot = &snapshot_;
  Iterator rows = engine_->NewIterator(options);
  for (rows.SeekToFirst(); rows.valid() && keyspaces.size() < count_max; rows.Next()) {
    const std::string_view name = UserKeyOf(rows.key());
    FIRN_TRY_ASSIGN(const std::optional<KeyspaceRow> row, DecodeKeyspaceRow(name, rows.value()));
    keyspaces.push_back({std::string(name), *row});
  }
  FIRN_TRY(rows.status());
  return keyspaces;
}

}  // namespace firn
