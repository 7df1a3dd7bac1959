// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/snapshot_plan.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "etcd/rows.h"
#include "server/etcd/proto_conversion.h"

namespace firn::server {
namespace {

constexpr int kVersionsPerPlanStep = 16'384;

}  // namespace

SnapshotPlan::SnapshotPlan(const std::shared_ptr<const View>& view, const etcd::StoreState& state)
    : since_{state.compacted_sequence} {
  if (view == nullptr) {
    return;
  }
  const auto scan = [&](const etcd::RowRange& rows, std::uint64_t since) {
    return std::make_unique<VersionScan>(
        view, VersionScan::Setup{
                  .bounds = {rows.from, rows.to}, .since = {since}, .as_of = {state.sequence}});
  };
  const auto compacted = static_cast<std::uint64_t>(std::max<std::int64_t>(state.compacted, 0));
  key_rows_ = scan(etcd::KeyRowsOf(etcd::kAllKeys), since_.value);
  value_rows_ = scan(etcd::ValueRowsOf(etcd::kAllKeys), since_.value);
  history_rows_ = scan({etcd::HistoryRowName(compacted), etcd::HistoryRowName(state.revision + 1)},
                       state.sequence);
}

std::string SnapshotPlan::KeyOf(const PlannedVersion& version) const {
  return {keys_.begin() + key_starts_[version.key], keys_.begin() + key_starts_[version.key + 1]};
}

// Each change of a revision writes one 'k' row, so their sequences give etcd's order.
Result<bool> SnapshotPlan::Step() {
  if (key_rows_ == nullptr) {
    return true;
  }
  for (int step = 0; step < kVersionsPerPlanStep && key_rows_->valid(); ++step) {
    FIRN_TRY(AddVersion());
    key_rows_->Next();
  }
  if (key_rows_->valid()) {
    return false;
  }
  FIRN_TRY(key_rows_->status());
  key_rows_.reset();
  value_rows_.reset();
  std::ranges::sort(versions_, {}, &PlannedVersion::sequence);
  FIRN_TRY(FindRevisionsOfDeletes());
  history_rows_.reset();
  return true;
}

Result<void> SnapshotPlan::AddVersion() {
  const Entry& entry = key_rows_->entry();
  const std::string_view key = etcd::KeyOfRow(entry.key);
  const bool is_delete = entry.kind == firn::Kind::kDelete;
  if (is_delete && entry.sequence <= since_) {
    return {};
  }
  etcd::KeyValue kv{.key = key};
  std::uint64_t value_bytes = 0;
  if (!is_delete) {
    FIRN_TRY_ASSIGN(kv.row, etcd::DecodeKeyRow(entry.value));  // Too small to be separated.
    value_bytes = kv.row.value.size();
  }
  if (kv.row.has_value_row) {
    FIRN_TRY_ASSIGN(value_bytes, ValueBytesAt(key, entry.sequence));
  }
  mvccpb::KeyValue proto;
  FillKey(kv, proto);
  const std::uint64_t bytes =
      proto.ByteSizeLong() + (value_bytes == 0 ? 0 : 1 + VarintBytes(value_bytes) + value_bytes);
  if (versions_.empty() || key != last_key_) {
    last_key_ = key;
    keys_.insert(keys_.end(), key.begin(), key.end());
    key_starts_.push_back(std::ssize(keys_));
  }
  versions_.push_back({.sequence = entry.sequence.value,
                       .key = static_cast<std::uint32_t>(key_starts_.size() - 2),
                       .bytes = static_cast<std::uint32_t>(bytes) & INT32_MAX,
                       .is_delete = is_delete});
  return {};
}

// Must be called in entry order.
Result<std::uint64_t> SnapshotPlan::ValueBytesAt(std::string_view key, SequenceNumber sequence) {
  for (; value_rows_->valid(); value_rows_->Next()) {
    const Entry& entry = value_rows_->entry();
    const auto order = etcd::KeyOfRow(entry.key) <=> key;
    if (order == 0 && entry.sequence <= sequence && entry.kind != firn::Kind::kDelete) {
      return value_rows_->value_bytes();
    }
    if (order > 0 || (order == 0 && entry.sequence <= sequence)) {
      break;
    }
  }
  FIRN_TRY(value_rows_->status());
  return Error{ErrorCode::kCorruption, "etcd row: the value of a key is missing"};
}

// A revision writes its 'h' row last.
Result<void> SnapshotPlan::FindRevisionsOfDeletes() {
  for (const PlannedVersion& version : versions_) {
    if (!version.is_delete) {
      continue;
    }
    while (history_rows_->valid() && history_rows_->entry().sequence.value < version.sequence) {
      history_rows_->Next();
    }
    if (!history_rows_->valid()) {
      FIRN_TRY(history_rows_->status());
      return Error{ErrorCode::kCorruption, "etcd row: the revision of a delete is missing"};
    }
    revisions_of_deletes_.push_back(etcd::RevisionOfRow(history_rows_->entry().key));
  }
  return {};
}

}  // namespace firn::server
