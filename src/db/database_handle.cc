// SPDX-License-Identifier: Apache-2.0
#include "db/database_handle.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/check.h"
#include "db/engine_core.h"
#include "db/remote/mutations.h"
#include "db/remote/read_view.h"
#include "db/remote/spans.h"
#include "db/remote/unsupported.h"
#include "format/entry.h"
#include "format/operand.h"
#include "wal/operations.h"

namespace firn::internal {

Error ReservedKey() {
  return {ErrorCode::kInvalidArgument,
          "the key starts with the 8-byte prefix reserved for keyspaces"};
}

Error OtherDatabase() {
  return {ErrorCode::kInvalidArgument, "the keyspace belongs to a different database"};
}

Error ExpiryOfBatch() {
  return {ErrorCode::kInvalidArgument,
          "write option expire_after does not apply to batches: set the expiry on each put"};
}

namespace {

// Rewrites operations to use stored keys.
class Placement {
 public:
  // `lifetime`, if set, overrides the keyspace's default TTL.
  Placement(std::size_t bytes, ElapsedTime::Moment time,
            std::optional<std::chrono::milliseconds> lifetime)
      : now_(time.now), wall_offset_(time.offset), lifetime_(lifetime) {
    operations_.reserve(bytes + bytes / 4);
  }

  // A null `keyspace` means the database's own keys.
  Result<void> Add(std::string_view operations, const Keyspace* keyspace) {
    const Result<void> added = VisitOperations(operations, [&](const BatchOperation& operation) {
      return keyspace != nullptr ? AddTo(*keyspace, operation) : AddPlain(operation);
    });
    // The decoder takes an oversized key or value for corruption.
    return added ? added : Error{ErrorCode::kInvalidArgument, added.error().context};
  }
  std::string Take() && { return std::move(operations_); }

 private:
  Result<void> AddTo(const Keyspace& keyspace, const BatchOperation& operation) {
    const std::string key = keyspace.prefix + std::string(operation.key);
    switch (operation.kind) {
      case Kind::kDelete: EncodeDelete(operations_, key); break;
      case Kind::kRangeDelete:
        EncodeRangeDelete(
            operations_, key,
            operation.reaches_end ? keyspace.end : keyspace.prefix + std::string(operation.value));
        break;
      default: AddValue(key, operation, LifetimeIn(keyspace));
    }
    return {};
  }

  Result<void> AddPlain(const BatchOperation& operation) {
    if (operation.kind == Kind::kRangeDelete) {
      AddAroundKeyspaces(operation.Tombstone({}));
      return {};
    }
    if (IsKeyspaceKey(operation.key)) {
      return ReservedKey();
    }
    if (operation.kind == Kind::kDelete) {
      EncodeDelete(operations_, operation.key);
    } else {
      AddValue(operation.key, operation, lifetime_);
    }
    return {};
  }

  std::optional<std::chrono::milliseconds> LifetimeIn(const Keyspace& keyspace) const {
    const std::chrono::milliseconds after(keyspace.expire_after_ms);
    return lifetime_ || after.count() <= 0 ? lifetime_ : after;
  }

  // An entry with an explicit expiry keeps it.
  void AddValue(std::string_view key, const BatchOperation& operation,
                std::optional<std::chrono::milliseconds> lifetime) {
    if (lifetime && operation.kind == Kind::kPut) {
      EncodePutUntil(operations_, key, operation.value, EndAfter(now_, *lifetime));
    } else if (const auto own = LifetimeOf(operation); own && operation.kind != Kind::kMerge) {
      EncodePutUntil(operations_, key, WithoutExpiry(operation.value), EndAfter(now_, *own));
    } else if (operation.kind == Kind::kPutWithExpiry && wall_offset_ != UnixTime{0}) {
      EncodePutUntil(operations_, key, WithoutExpiry(operation.value),
                     Shifted(ExpiryOf(operation.value), -wall_offset_));
    } else if (lifetime && operation.kind == Kind::kMerge && !HasTimes(operation.value)) {
      // A transaction may read the operand before the engine stamps its write time.
      const std::string operand = WithLifetime(operation.value, *lifetime);
      EncodePut(operations_, key, WithWriteTime(operand, now_), Kind::kMerge);
    } else {
      EncodePut(operations_, key, operation.value, operation.kind);
    }
  }

  // Splits the range to exclude the keys of keyspaces.
  void AddAroundKeyspaces(const RangeTombstone& range) {
    if (range.lower < kKeyspaceMark) {
      EncodeRangeDelete(operations_, range.lower,
                        std::min(range.upper.value_or(kKeyspaceMark), kKeyspaceMark));
    }
    if (!range.upper || *range.upper > kKeyspacesEnd) {
      EncodeRangeDelete(operations_, std::max(range.lower, kKeyspacesEnd), range.upper);
    }
  }

  std::string operations_;
  const UnixTime now_;
  const UnixTime wall_offset_;
  const std::optional<std::chrono::milliseconds> lifetime_;
};

[[gnu::noinline]] Result<void> WriteRemotely(const DatabaseHandle& database,
                                             const CommitRequest& request,
                                             const WriteOptions& options) {
  const auto kind = request.kind == Kind::kPut ? BatchEntry::Kind::kPut : BatchEntry::Kind::kDelete;
  return database.remote()
      ->Write({{.keyspace = remote::IdOf(database.keyspace()),
                .kind = kind,
                .key = request.key,
                .value = request.value}},
              options)
      .Wait();
}

}  // namespace

Result<void> DatabaseHandle::CloseDatabase() const {
  if (remote_ == nullptr) {
    return engine_->Close();
  }
  remote_->Close();
  return {};
}

const void* DatabaseHandle::identity() const {
  return remote_ != nullptr ? remote_->identity() : engine_->core().identity;
}

Result<void> DatabaseHandle::RequireEngine(std::string_view feature,
                                           std::string_view advice) const {
  return remote_ != nullptr ? remote::Unsupported(feature, advice) : Result<void>();
}

template <typename Visit>
Result<void> DatabaseHandle::VisitSections(const WriteBatch& batch, const Visit& visit) const {
  const std::string_view operations = batch.encoded();
  const auto add = [&](std::size_t begin, std::size_t end, const Keyspaces::Reference& keyspace) {
    return visit(operations.substr(begin, end - begin), keyspace);
  };
  const auto& sections = batch.sections_;
  FIRN_TRY(add(0, sections.empty() ? operations.size() : sections.front().begin, keyspace_));
  for (std::size_t i = 0; i < sections.size(); ++i) {
    const std::size_t end = i + 1 < sections.size() ? sections[i + 1].begin : operations.size();
    if (!sections[i].is_for_writer && sections[i].engine != identity()) {
      return OtherDatabase();
    }
    FIRN_TRY(
        add(sections[i].begin, end, sections[i].is_for_writer ? keyspace_ : sections[i].keyspace));
  }
  return {};
}

Result<void> DatabaseHandle::CheckKeyspace() const {
  if (keyspace_ != nullptr && keyspace_->is_dropped.load(std::memory_order_relaxed)) {
    return DroppedKeyspace(*keyspace_);
  }
  return {};
}

Result<void> DatabaseHandle::Write(CommitRequest& request, const WriteOptions& options) const {
  if (remote_ != nullptr) [[unlikely]] {
    return WriteRemotely(*this, request, options);
  }
  if (keyspace_ != nullptr && keyspace_->expire_after_ms > 0 && request.kind == Kind::kPut) {
    WriteBatch batch;
    batch.Put(request.key, request.value);
    return Write(batch, options);
  }
  std::string buffer;
  FIRN_TRY_ASSIGN(request.key, StoredKey(request.key, buffer));
  request.keyspaces = {&keyspace_, keyspace_ != nullptr ? 1u : 0u};
  return engine_->Write(request, options);
}

Result<std::vector<remote::Mutation>> DatabaseHandle::MutationsOf(const WriteBatch& batch) const {
  std::vector<remote::Mutation> mutations;
  FIRN_TRY(VisitSections(batch, [&](std::string_view operations, const auto& keyspace) {
    return remote::AppendMutations(operations, remote::IdOf(keyspace), mutations);
  }));
  return mutations;
}

Result<void> DatabaseHandle::Write(const WriteBatch& batch, const WriteOptions& options) const {
  if (remote_ != nullptr) [[unlikely]] {
    FIRN_TRY_ASSIGN(std::vector<remote::Mutation> mutations, MutationsOf(batch));
    return remote_->Write(std::move(mutations), options).Wait();
  }
  CommitRequest request;
  return WriteToEngine(batch, options, request);
}

Result<std::int64_t> DatabaseHandle::Increment(std::string_view key, std::int64_t number,
                                               const WriteOptions& options) const {
  if (remote_ != nullptr) [[unlikely]] {
    return remote_->Increment(remote::IdOf(keyspace_), key, number, options).Wait();
  }
  WriteBatch batch;
  batch.Add(key, number);
  CommitRequest request;
  FIRN_TRY(WriteToEngine(batch, options, request));
  return request.sum;
}

Result<std::vector<std::int64_t>> DatabaseHandle::WriteForSums(const WriteBatch& batch,
                                                               const WriteOptions& options) const {
  std::vector<std::int64_t> sums;
  CommitRequest request;
  request.sums = &sums;
  FIRN_TRY(WriteToEngine(batch, options, request));
  return sums;
}

Result<void> DatabaseHandle::WriteToEngine(const WriteBatch& batch, const WriteOptions& options,
                                           CommitRequest& request) const {
  request.operations = batch.encoded();
  if (keyspace_ == nullptr && batch.sections_.empty() && !batch.needs_placement_ &&
      !options.expire_after) [[likely]] {
    return engine_->Write(request, options);
  }
  FIRN_TRY_ASSIGN(const PlacedBatch placed, Place(batch, options.expire_after));
  if (placed.operations.empty()) {  // A request without operations would put the empty key.
    return engine_->CheckOpen();
  }
  request.operations = placed.operations;
  request.keyspaces = placed.keyspaces;
  return engine_->Write(request, options);
}

Result<PlacedBatch> DatabaseHandle::Place(const WriteBatch& batch,
                                          std::optional<std::chrono::milliseconds> lifetime) const {
  Placement placement(batch.bytes(), {engine_->UnixNow(), engine_->WallOffset()}, lifetime);
  std::vector<Keyspaces::Reference> keyspaces;
  const auto add = [&](std::string_view operations, const Keyspaces::Reference& keyspace) {
    if (keyspace != nullptr && !operations.empty()) {
      keyspaces.push_back(keyspace);
    }
    return placement.Add(operations, keyspace.get());
  };
  FIRN_TRY(VisitSections(batch, add));
  return PlacedBatch{.operations = std::move(placement).Take(), .keyspaces = std::move(keyspaces)};
}

Result<std::vector<std::optional<std::string>>> DatabaseHandle::MultiGet(
    std::span<const std::string_view> keys, const ReadOptions& options, ReadMode mode) const {
  if (remote_ != nullptr) [[unlikely]] {
    return remote::MultiGetOn(remote_, options.snapshot, remote::IdOf(keyspace_), keys, mode)
        .Wait();
  }
  FIRN_TRY(CheckKeyspace());
  if (keyspace_ == nullptr) {
    if (std::ranges::any_of(keys, IsKeyspaceKey)) {
      return ReservedKey();
    }
    return engine_->MultiGet(keys, options, mode);
  }
  std::vector<std::string> stored;
  stored.reserve(keys.size());
  for (const std::string_view key : keys) {
    stored.push_back(keyspace_->prefix + std::string(key));
  }
  const std::vector<std::string_view> views(stored.begin(), stored.end());
  return engine_->MultiGet(views, options, mode);
}

ScanOptions DatabaseHandle::Stored(const ScanOptions& options) const {
  ScanOptions stored = options;
  if (keyspace_ == nullptr) {
    return stored;
  }
  if (!options.prefix.empty()) {
    stored.prefix = keyspace_->prefix + options.prefix;
  }
  stored.lower = keyspace_->prefix + (options.lower.empty() ? options.prefix : options.lower);
  if (options.upper) {
    stored.upper = keyspace_->prefix + *options.upper;
  } else if (options.prefix.empty()) {
    stored.upper = keyspace_->end;
  }
  return stored;
}

}  // namespace firn::internal
