// SPDX-License-Identifier: Apache-2.0
#include "cli/commands/cluster_load.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "base/check.h"
#include "cli/common/notation.h"

namespace firn::cli {

Outcome ClusterLoad::Run(const std::string& first_key, const Progress& progress) {
  // Larger batches would hold up other clients, and need memory beyond --memory.
  constexpr std::size_t kBatchBytes = std::size_t{1} << 20;
  BatchLimits limits = store_.batch_limits();
  limits.bytes = std::min(limits.bytes, kBatchBytes);
  std::optional<client::Failure> failure;
  const auto write = [&]() -> Result<void> {
    FIRN_TRY(progress(skipped_ + written_ + expired_));
    if (Reply<Done> written = WriteBatch(); !written) {
      failure = std::move(written).error();
      return Error{ErrorCode::kUnavailable};  // Only ends the iteration.
    }
    return {};
  };
  Result<void> loaded = staged_.ForEach([&](const transfer::Record& record) -> Result<void> {
    if (record.key < first_key) {
      ++skipped_;
      return {};
    }
    const std::size_t bytes = record.key.size() + record.value.size() + kEntryOverheadBytes;
    if (!batch_.empty() &&
        (batch_.size() == limits.entries || batch_bytes_ + bytes > limits.bytes)) {
      FIRN_TRY(write());
    }
    batch_.push_back({.key = std::string(record.key),
                      .value = std::string(record.value),
                      .lease = record.lease,
                      .lease_ttl = record.lease_ttl,
                      .line = record.line});
    batch_bytes_ += bytes;
    return {};
  });
  if (loaded && !batch_.empty()) {
    loaded = write();
  }
  return loaded ? Outcome(kOk) : failure ? Outcome(*failure) : Outcome(loaded.error());
}

Reply<std::vector<StoreEntry>> ClusterLoad::EntriesOfBatch() {
  std::vector<StoreEntry> entries;
  for (const Row& row : batch_) {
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
    if (row.lease != 0 && leases_[row.lease] != 0 && asked.insert(row.lease).second) {
      FIRN_TRY_ASSIGN(const auto ttl, store_.LeaseTtl(leases_[row.lease]));
      leases_[row.lease] = ttl ? leases_[row.lease] : 0;
      has_found = has_found || !ttl;
    }
  }
  return has_found;
}

Reply<Done> ClusterLoad::WriteBatch() {
  using client::FailureKind;
  while (true) {
    FIRN_TRY_ASSIGN(const std::vector<StoreEntry> entries, EntriesOfBatch());
    const Reply<WriteOutcome> written = entries.empty() ? WriteOutcome() : store_.Write(entries);
    if (written) {
      written_ += entries.size();
      expired_ += batch_.size() - entries.size();
      last_written_ = batch_.back().key;
      batch_.clear();
      batch_bytes_ = 0;
      return Done{};
    }
    const FailureKind kind = written.error().kind;
    if (kind != FailureKind::kInvalid && kind != FailureKind::kRefused) {
      is_in_doubt_ = kind != FailureKind::kUnavailable;
      return written.error();
    }
    if (const Reply<bool> has_forgotten = ForgetEndedLeases(); !has_forgotten || !*has_forgotten) {
      return written.error();
    }
  }
}

std::string ClusterLoad::DescribeWritten() const {
  using transfer::Counted;
  using transfer::Quoted;
  const auto name = [](const Row& row) {
    return Quoted(row.key) + " (line " + std::to_string(row.line) + ")";
  };
  std::string text = written_ == 0 ? "written: no keys\n"
                                   : "written: " + Counted(written_, "key") + ", up to " +
                                         Quoted(last_written_) + " in key order\n";
  std::uint64_t left = staged_.keys() - skipped_ - written_ - expired_;
  if (is_in_doubt_) {
    left -= batch_.size();
    text += "unknown: all or none of the " + Counted(batch_.size(), "key") + " from " +
            name(batch_.front()) + " to " + name(batch_.back()) + "\n";
  }
  text += "not written: " + Counted(left, "key");
  if (batch_.empty()) {  // The temporary files failed before the first key.
    return text;
  }
  if (left > 0) {
    text += is_in_doubt_ ? " after those" : ", from " + name(batch_.front()) + " on";
  }
  return text + "\nto resume, repeat the load with --resume-from " +
         Write(Notation::kHex, batch_.front().key);
}

}  // namespace firn::cli
