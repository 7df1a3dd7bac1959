// SPDX-License-Identifier: Apache-2.0
#include "cli/commands/cluster_load.h"

#include <algorithm>
#include <array>
#include <optional>
#include <set>
#include <utility>

#include "base/check.h"
#include "cli/common/notation.h"
#include "cli/transfer/directory_load.h"

namespace firn::cli {

Error KeyTakenError(const std::string& key, bool has_written) {
  return {ErrorCode::kConflict,
          "another writer has added " + transfer::Quoted(key) +
              " since the load chose its numbers: " +
              (has_written ? "append the rows that are not written" : "repeat the load")};
}

ClusterLoad::Row ClusterLoad::RowOf(const transfer::Record& record) {
  return {.key = std::string(record.key),
          .value = std::string(record.value),
          .lease = record.lease,
          .lease_ttl = record.lease_ttl,
          .origin = record.origin};
}

std::string ClusterLoad::NameOf(const Row& row) const {
  return transfer::Quoted(row.key) + " (" + staged_.Describe(row.origin) + ")";
}

// firn.v1 limits the value, etcd's API the whole row, and both the key. Also counts skipped keys,
// and the bytes of the others.
Result<std::vector<ClusterLoad::Row>> ClusterLoad::FindLargestRows(const std::string& first_key,
                                                                   const Progress& progress) {
  constexpr std::size_t kUncheckedBytesMax = 1'024;
  constexpr std::uint64_t kRowsPerProgress = 4'096;
  const bool is_etcd = store_.kind() == StoreKind::kEtcd;
  std::vector<Row> largest(2);
  std::array sizes_max{kUncheckedBytesMax, kUncheckedBytesMax};
  std::uint64_t seen = 0;
  FIRN_TRY(staged_.ForEach([&](const transfer::Record& record) -> Result<void> {
    const bool is_skipped = record.key < first_key;
    skipped_ += is_skipped ? 1 : 0;
    store_bytes_ += is_skipped ? 0 : record.key.size() + record.value.size() + kEntryOverheadBytes;
    const std::array sizes{record.key.size(),
                           record.value.size() + (is_etcd ? record.key.size() : 0)};
    for (std::size_t i = 0; i < sizes.size() && !is_skipped; ++i) {
      if (sizes[i] > sizes_max[i]) {
        sizes_max[i] = sizes[i];
        largest[i] = RowOf(record);
      }
    }
    return ++seen % kRowsPerProgress == 0 ? progress(skipped_) : Result<void>();
  }));
  std::erase_if(largest, [](const Row& row) { return row.key.empty(); });
  return largest;
}

// The leases do not exist yet, so the longest ID stands in for them.
Reply<Done> ClusterLoad::CheckSizes(const std::vector<Row>& rows) {
  for (const Row& row : rows) {
    unchecked_ = NameOf(row);
    FIRN_TRY(store_.CheckSize(
        {.key = row.key, .value = row.value, .lease = row.lease == 0 ? 0 : INT64_MAX}));
  }
  unchecked_.clear();
  return Done{};
}

Outcome ClusterLoad::Run(const std::string& first_key, const Progress& progress) {
  {
    FIRN_TRY_ASSIGN(const std::vector<Row> largest, FindLargestRows(first_key, progress));
    FIRN_TRY(store_.CheckQuota(store_bytes_));
    FIRN_TRY(CheckSizes(largest));
  }
  // Larger batches would hold up other clients, and need memory beyond --memory.
  constexpr std::size_t kBatchBytes = std::size_t{1} << 20;
  BatchLimits limits = store_.batch_limits();
  limits.bytes = std::min(limits.bytes, kBatchBytes);
  if (appends_) {  // Of the loads that begin with the same key, all but one then write nothing.
    request_rows_max_ = 1;
  }
  std::optional<client::Failure> failure;
  const auto write = [&]() -> Result<void> {
    FIRN_TRY(progress(skipped_ + written_ + expired_));
    if (Reply<Done> written = appends_ ? AppendBatch() : WriteBatch(); !written) {
      failure = std::move(written).error();
      return Error{ErrorCode::kUnavailable};  // Only ends the iteration.
    }
    return {};
  };
  Result<void> loaded = staged_.ForEach([&](const transfer::Record& record) -> Result<void> {
    if (record.key < first_key) {
      return {};
    }
    const std::size_t bytes = record.key.size() + record.value.size() + kEntryOverheadBytes;
    if (!batch_.empty() && (batch_.size() >= std::min(limits.entries, request_rows_max_) ||
                            batch_bytes_ + bytes > limits.bytes)) {
      FIRN_TRY(write());
    }
    batch_.push_back(RowOf(record));
    batch_bytes_ += bytes;
    return {};
  });
  if (loaded && !batch_.empty()) {
    loaded = write();
  }
  return loaded ? Outcome(kOk) : failure ? Outcome(*failure) : Outcome(loaded.error());
}

Reply<std::vector<StoreEntry>> ClusterLoad::EntriesOf(std::span<const Row> rows) {
  std::vector<StoreEntry> entries;
  for (const Row& row : rows) {
    if (row.lease != 0 && !leases_.contains(row.lease)) {
      FIRN_TRY_ASSIGN(leases_[row.lease], store_.GrantLease(std::chrono::seconds(row.lease_ttl)));
    }
    const std::int64_t lease = row.lease == 0 ? 0 : leases_[row.lease];
    if (row.lease == 0 || lease != 0) {
      entries.push_back({.key = row.key, .value = row.value, .lease = lease});
    }
  }
  return entries;
}

Reply<bool> ClusterLoad::ForgetEndedLeases() {
  bool has_found = false;
  std::set<std::int64_t> asked;
  for (const Row& row : batch_) {
    if (leases_.contains(row.lease) && leases_[row.lease] != 0 && asked.insert(row.lease).second) {
      FIRN_TRY_ASSIGN(const auto ttl, store_.LeaseTtl(leases_[row.lease]));
      leases_[row.lease] = ttl ? leases_[row.lease] : 0;
      has_found = has_found || !ttl;
    }
  }
  return has_found;
}

// A cluster does not tell its limits for a request, so a refused batch is halved until it passes
// or one row is to blame.
Reply<Done> ClusterLoad::WriteBatch() {
  using client::FailureKind;
  while (!batch_.empty()) {
    const auto rows = std::span(batch_).first(std::min(batch_.size(), request_rows_max_));
    FIRN_TRY_ASSIGN(const std::vector<StoreEntry> entries, EntriesOf(rows));
    const Reply<WriteOutcome> written = entries.empty() ? WriteOutcome() : store_.Write(entries);
    if (written) {
      written_ += entries.size();
      expired_ += rows.size() - entries.size();
      last_written_ = rows.back().key;
      batch_.erase(batch_.begin(), batch_.begin() + std::ssize(rows));
      continue;
    }
    const FailureKind kind = written.error().kind;
    if (kind != FailureKind::kInvalid && kind != FailureKind::kRefused) {
      rows_in_doubt_ = kind == FailureKind::kUnavailable ? 0 : rows.size();
      return written.error();
    }
    const Reply<bool> has_forgotten = ForgetEndedLeases();
    if (!has_forgotten || (!*has_forgotten && rows.size() == 1)) {
      return written.error();
    }
    request_rows_max_ = *has_forgotten ? request_rows_max_ : rows.size() / 2;
  }
  batch_bytes_ = 0;
  return Done{};
}

Reply<std::vector<PutOutcome>> ClusterLoad::PutMissingKeys() {
  if (batch_.size() == 1) {
    const StoreEntry entry{.key = batch_.front().key, .value = batch_.front().value};
    FIRN_TRY_ASSIGN(const WriteOutcome written, store_.WriteIf({}, entry));
    return std::vector{written.applied ? PutOutcome::kApplied : PutOutcome::kKeyChanged};
  }
  std::vector<GuardedPut> puts;
  puts.reserve(batch_.size());
  for (const Row& row : batch_) {
    puts.push_back({.key = row.key, .value = row.value});
  }
  FIRN_TRY_ASSIGN(std::vector<PutOutcome> outcomes, store_.PutEach(puts));
  if (std::ranges::count(outcomes, PutOutcome::kTooLarge) > 0) {
    return InvalidRequest("a row with the condition of --append exceeds the cluster's limits");
  }
  return outcomes;
}

// Guarding only the first key would miss a load that chooses its numbers while this one writes.
Reply<Done> ClusterLoad::AppendBatch() {
  constexpr std::size_t kGuardedRowsMax =
      120;  // etcd's limit of 128 also counts nested operations.
  const Reply<std::vector<PutOutcome>> outcomes = PutMissingKeys();
  if (!outcomes) {
    rows_in_doubt_ = batch_.size();
    return outcomes.error();
  }
  const Row* first_taken = nullptr;
  for (std::size_t i = 0; i < batch_.size(); ++i) {
    if ((*outcomes)[i] == PutOutcome::kApplied) {
      ++written_;
    } else {
      first_taken = first_taken == nullptr ? &batch_[i] : first_taken;
      taken_ += NameOf(batch_[i]) + ", ";
    }
  }
  if (first_taken != nullptr) {
    return AsFailure(KeyTakenError(first_taken->key, written_ > 0));
  }
  last_written_ = batch_.back().key;
  batch_.clear();
  batch_bytes_ = 0;
  request_rows_max_ = kGuardedRowsMax;
  return Done{};
}

std::string ClusterLoad::DescribeWritten() const {
  using transfer::Counted;
  using transfer::Quoted;
  if (has_conflict() && written_ == 0) {
    return transfer::kNothingWritten;
  }
  if (has_conflict()) {  // etcd's API does not recognize a request that is sent again.
    return "written: " + Counted(written_, "key") + "\nnot written: " + taken_ +
           "and any keys after " + NameOf(batch_.back()) +
           (store_.kind() == StoreKind::kEtcd ? "\ncheck the values of the listed keys: if a "
                                                "response was lost, they may be this load's own"
                                              : "");
  }
  std::string text = written_ == 0 ? "written: no keys\n"
                                   : "written: " + Counted(written_, "key") + ", up to " +
                                         Quoted(last_written_) + " in key order\n";
  std::uint64_t left = staged_.keys() - skipped_ - written_ - expired_;
  if (rows_in_doubt_ > 0) {
    left -= rows_in_doubt_;
    text += (appends_ ? "unknown: each of the " : "unknown: all or none of the ") +
            Counted(rows_in_doubt_, "key") + " from " + NameOf(batch_.front()) + " to " +
            NameOf(batch_[rows_in_doubt_ - 1]) + "\n";
  }
  text += "not written: " + Counted(left, "key");
  if (batch_.empty()) {  // The load failed before the first key.
    return unchecked_.empty() ? text : text + ", because the check of " + unchecked_ + " failed";
  }
  if (left > 0) {
    text += rows_in_doubt_ > 0 ? " after those" : ", from " + NameOf(batch_.front()) + " on";
  }
  return text + "\nto resume, repeat the load with --resume-from " +
         Write(Notation::kHex, batch_.front().key);
}

}  // namespace firn::cli
