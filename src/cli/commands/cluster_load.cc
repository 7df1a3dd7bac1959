// SPDX-License-Identifier: Apache-2.0
#include "cli/commands/cluster_load.h"

#include <algorithm>
#include <array>
#include <optional>
#include <set>
#include <utility>

#include "base/check.h"
#include "cli/common/notation.h"
#include "cli/store/cluster_keyspace.h"
#include "cli/transfer/directory_load.h"
#include "format/keyspace.h"

namespace firn::cli {

Error KeyTakenError(const std::string& key, bool has_written) {
  return {ErrorCode::kConflict,
          "another writer has added " + transfer::Quoted(key) +
              " since the load chose its numbers: " +
              (has_written ? "append the rows that are not written" : "repeat the load")};
}

Result<ResumePoint> ResumePoint::Parse(const std::string& text) {
  const std::size_t colon = text.find(':');
  const bool has_keyspace = colon != std::string::npos;
  ResumePoint point;
  FIRN_TRY_ASSIGN(point.keyspace, Read(Notation::kHex, has_keyspace ? text.substr(0, colon) : ""));
  FIRN_TRY_ASSIGN(point.key, Read(Notation::kHex, has_keyspace ? text.substr(colon + 1) : text));
  return point;
}

// The colon also keeps the empty key from being an empty argument.
std::string ResumePoint::Format() const {
  return Write(Notation::kHex, keyspace) + (keyspace.empty() && !key.empty() ? "" : ":") +
         Write(Notation::kHex, key);
}

ClusterLoad::Row ClusterLoad::RowOf(const transfer::Record& record) const {
  return {.keyspace = staged_.IndexOf(record.keyspace),
          .key = std::string(record.key),
          .value = std::string(record.value),
          .expires_at_ms = record.expires_at_ms,
          .lease = record.lease,
          .lease_ttl = record.lease_ttl,
          .origin = record.origin};
}

StoreEntry ClusterLoad::EntryOf(const Row& row, std::int64_t lease) const {
  return {.key = row.key,
          .value = row.value,
          .expires = ExpiryAt(static_cast<std::uint64_t>(row.expires_at_ms)),
          .lease = lease,
          .ttl = staged_.ignores_lifetimes() && !KeyspaceOf(row).name.empty() ? Ttl(kNeverExpires)
                                                                              : Ttl(),
          .keyspace = row.keyspace == 0 ? std::string_view() : KeyspaceOf(row).name};
}

std::string ClusterLoad::QuotedKey(const Row& row) const {
  return transfer::Quoted(row.key) +
         (row.keyspace == 0 ? "" : " of keyspace " + transfer::Quoted(KeyspaceOf(row).name));
}

std::string ClusterLoad::NameOf(const Row& row) const {
  return QuotedKey(row) + " (" + staged_.Describe(row.origin) + ")";
}

bool ClusterLoad::IsBefore(const transfer::Record& record, const ResumePoint& first) const {
  return std::pair(staged_.IndexOf(record.keyspace), record.key) <
         std::pair(staged_.IndexOf(first.keyspace), std::string_view(first.key));
}

// Returns the rows that the cluster would refuse if it refused any. Also counts skipped keys, and
// the bytes of the others.
Result<std::vector<ClusterLoad::Row>> ClusterLoad::FindRowsToCheck(const ResumePoint& first,
                                                                   const Progress& progress) {
  constexpr std::size_t kUncheckedBytesMax = 1'024;
  constexpr std::uint64_t kRowsPerProgress = 4'096;
  // firn.v1 limits the value, etcd's API the whole row, and both the key. A row with a keyspace or
  // an expiry needs a commit, which has its own limit and needs recent members. A cluster that has
  // keyspaces refuses the keys under their mark.
  const auto sizes_of = [is_etcd = store_.kind() == StoreKind::kEtcd](const transfer::Record& row) {
    const std::size_t bytes = row.keyspace.size() + row.key.size() + row.value.size();
    return std::array{row.key.size(), is_etcd ? bytes : row.value.size(),
                      !is_etcd && row.keyspace.empty() && IsKeyspaceKey(row.key) ? bytes : 0,
                      !row.keyspace.empty() || row.expires_at_ms != 0 ? bytes : 0};
  };
  std::array<std::size_t, 4> sizes_max{kUncheckedBytesMax, kUncheckedBytesMax, 0, 0};
  std::map<std::size_t, Row> largest;
  std::uint64_t seen = 0;
  FIRN_TRY(staged_.ForEach([&](const transfer::Record& record) -> Result<void> {
    const bool is_skipped = IsBefore(record, first);
    skipped_ += is_skipped ? 1 : 0;
    store_bytes_ += is_skipped ? 0 : record.key.size() + record.value.size() + kEntryOverheadBytes;
    const std::array sizes = sizes_of(record);
    for (std::size_t i = 0; i < sizes.size() && !is_skipped; ++i) {
      if (sizes[i] > sizes_max[i]) {
        sizes_max[i] = sizes[i];
        largest[i] = RowOf(record);
      }
    }
    return ++seen % kRowsPerProgress == 0 ? progress(skipped_) : Result<void>();
  }));
  std::vector<Row> rows;
  rows.reserve(largest.size());
  for (auto& [measure, row] : largest) {
    rows.push_back(std::move(row));
  }
  // A commit that passes its check may raise the level of a cluster of 0.5.0. So commits come
  // last, and the largest of them first.
  std::ranges::sort(rows, std::greater(), [this](const Row& row) {
    const std::string& keyspace = KeyspaceOf(row).name;
    return std::pair(keyspace.empty() && row.expires_at_ms == 0,
                     keyspace.size() + row.key.size() + row.value.size());
  });
  return rows;
}

// The leases do not exist yet, so the longest ID stands in for them.
Reply<Done> ClusterLoad::CheckRows(const std::vector<Row>& rows) {
  for (const Row& row : rows) {
    unchecked_ = NameOf(row);
    FIRN_TRY(store_.CheckPut(KeyspaceOf(row).name, EntryOf(row, row.lease == 0 ? 0 : INT64_MAX)));
  }
  unchecked_.clear();
  return Done{};
}

Reply<Done> ClusterLoad::CreateKeyspaces(std::size_t first, std::size_t count) {
  std::vector<WantedKeyspace> wanted;
  for (const transfer::StagedKeyspace& keyspace :
       std::span(staged_.keyspaces()).subspan(first, count)) {
    wanted.push_back({keyspace.name, keyspace.options});
  }
  return store_.CreateKeyspaces(wanted);
}

Outcome ClusterLoad::Run(const ResumePoint& first, const Progress& progress) {
  if (!first.keyspace.empty() && staged_.IndexOf(first.keyspace) == 0) {
    return transfer::BadInput("--resume-from names the keyspace " +
                              transfer::Quoted(first.keyspace) +
                              ", which the input lacks: repeat the load with the same files");
  }
  {
    FIRN_TRY_ASSIGN(const std::vector<Row> rows, FindRowsToCheck(first, progress));
    FIRN_TRY(store_.CheckQuota(store_bytes_));
    FIRN_TRY(CheckRows(rows));
  }
  if (const transfer::StagedKeyspace& selected = staged_.keyspaces().front();
      !selected.name.empty()) {
    FIRN_TRY(store_.CreateKeyspace(selected.name, selected.options));
  }
  constexpr std::size_t kKeyspacesAtOnce = 128;
  for (std::size_t i = 1; i < staged_.keyspaces().size(); i += kKeyspacesAtOnce) {
    FIRN_TRY(progress(skipped_));
    FIRN_TRY(CreateKeyspaces(i, std::min(kKeyspacesAtOnce, staged_.keyspaces().size() - i)));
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
    if (IsBefore(record, first)) {
      return {};
    }
    const std::size_t bytes =
        record.keyspace.size() + record.key.size() + record.value.size() + kEntryOverheadBytes;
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
      entries.push_back(EntryOf(row, lease));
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
      last_written_ = QuotedKey(rows.back());
      batch_.erase(batch_.begin(), batch_.begin() + std::ssize(rows));
      continue;
    }
    const FailureKind kind = written.error().kind;
    if (kind != FailureKind::kInvalid && kind != FailureKind::kRefused) {
      rows_in_doubt_ =
          kind == FailureKind::kUnavailable || kind == FailureKind::kNoKeyspace ? 0 : rows.size();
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
    puts.push_back({.key = row.key, .value = row.value, .ttl = {}});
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
  last_written_ = QuotedKey(batch_.back());
  batch_.clear();
  batch_bytes_ = 0;
  request_rows_max_ = kGuardedRowsMax;
  return Done{};
}

std::string ClusterLoad::DescribeWritten() const {
  using transfer::Counted;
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
                                         last_written_ + " in key order\n";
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
  const Row& next = batch_.front();
  return text + "\nto resume, repeat the load with --resume-from " +
         ResumePoint{next.keyspace == 0 ? "" : KeyspaceOf(next).name, next.key}.Format();
}

}  // namespace firn::cli
