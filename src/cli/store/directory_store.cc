// SPDX-License-Identifier: Apache-2.0
//
// The keys of an embedded database. A writer holds the directory's lock, so nothing changes between
// its reads and its writes.
#include <algorithm>
#include <utility>

#include "base/check.h"
#include "cli/common/notation.h"
#include "cli/store/stores.h"
#include "db/database_handle.h"
#include "db/deferred_sync.h"
#include "db/keyspace_options.h"
#include "firn/reader.h"

namespace firn::cli {
namespace {

// A range is deleted in constant time, so counting its keys must not take long either.
constexpr std::uint64_t kDeletedKeysCountedMax = 1'000'000;

Reply<WriteBatch> WriteBatchOf(std::span<const StoreEntry> entries) {
  WriteBatch batch;
  for (const StoreEntry& entry : entries) {
    if (entry.lease != 0) {
      return InvalidRequest("a directory has no leases");
    }
    if (entry.is_delete) {
      batch.Delete(entry.key);
    } else if (entry.expires) {
      batch.Put(entry.key, entry.value, *entry.expires);
    } else if (entry.ttl) {
      batch.PutWithExpiry(entry.key, entry.value, *entry.ttl);
    } else {
      batch.Put(entry.key, entry.value);
    }
  }
  return batch;
}

class DirectoryStore final : public Store {
 public:
  DirectoryStore(Database database, std::unique_ptr<OwnerKeeper> owner_keeper)
      : owner_keeper_(std::move(owner_keeper)), writer_(std::move(database)) {}
  explicit DirectoryStore(Reader reader) : reader_(std::move(reader)) {}

  StoreKind kind() const override { return StoreKind::kDirectory; }
  BatchLimits batch_limits() const override {
    return {.entries = 10'000, .bytes = std::size_t{16} << 20};
  }

  Reply<std::optional<StoredValue>> Get(std::string_view key, Staleness /*staleness*/) override {
    FIRN_TRY_ASSIGN(std::optional<std::string> value, AsReply(keyspace()->Get(key)));
    return value ? std::optional(StoredValue{.value = *std::move(value)}) : std::nullopt;
  }

  Reply<Done> Scan(const StoreScan& scan, const Visitor& visit) override {
    if (scan.keys.is_empty()) {
      return Done{};
    }
    Iterator iterator = keyspace()->NewIterator(
        {.lower = scan.keys.start, .upper = UpperBound(scan.keys), .fill_cache = false});
    if (scan.keys_only) {
      iterator.SkipValues();
    }
    std::uint64_t visited = 0;
    scan.reverse ? iterator.SeekToLast() : iterator.SeekToFirst();
    while (iterator.valid()) {
      const StoreEntry entry{
          .key = iterator.key(), .value = iterator.value(), .expires = iterator.expires()};
      // Reading a value may fail, which must not pass for an empty value.
      FIRN_TRY(AsReply(iterator.status()));
      if (!visit(entry) || ++visited == scan.limit) {
        break;
      }
      scan.reverse ? iterator.Prev() : iterator.Next();
    }
    return AsReply(iterator.status());
  }

  Reply<WriteOutcome> Write(std::span<const StoreEntry> entries) override {
    if (entries.size() == 1 && !entries[0].expires && entries[0].lease == 0) {
      return WriteOne(entries[0]);
    }
    FIRN_TRY_ASSIGN(const WriteBatch batch, WriteBatchOf(entries));
    FIRN_TRY(AsReply(keyspace()->Write(batch, OptionsFor())));
    return WriteOutcome{.revision = LastSequence()};
  }

  Reply<Incremented> Increment(std::string_view key, std::int64_t number, Ttl ttl) override {
    FIRN_TRY_ASSIGN(const std::int64_t sum,
                    AsReply(keyspace()->Increment(key, number, OptionsFor(ttl))));
    return Incremented{.sum = sum, .revision = LastSequence()};
  }

  Reply<WriteOutcome> WriteIf(const KeyCondition& condition, const StoreEntry& entry) override {
    if (condition.revision) {
      return InvalidRequest("a directory keeps no revision for a key; compare its value instead");
    }
    FIRN_TRY_ASSIGN(const bool holds, AsReply(Holds(entry.key, condition.value)));
    return holds ? Write({&entry, 1}) : WriteOutcome{.applied = false};
  }

  // Damage in the range prevents only the count.
  Reply<WriteOutcome> DeleteRange(const KeySpan& keys) override {
    std::uint64_t count = 0;
    const bool is_counted =
        Scan({.keys = keys, .keys_only = true},
             [&](const StoreEntry&) { return ++count <= kDeletedKeysCountedMax; }) &&
        count <= kDeletedKeysCountedMax;
    if (!is_counted || count > 0) {
      FIRN_TRY(AsReply(keyspace()->DeleteRange(keys.start, UpperBound(keys), OptionsFor())));
    }
    return WriteOutcome{.revision = LastSequence(),
                        .keys = is_counted ? std::optional(count) : std::nullopt};
  }

  Reply<StoredValues> GetEach(std::span<const std::string_view> keys) override {
    StoredValues values(keys.size());
    for (std::size_t i = 0; i < keys.size(); ++i) {
      const std::string key(keys[i]);
      FIRN_TRY(Scan({.keys = {key, key + '\0'}}, [&](const StoreEntry& entry) {
        values[i] = {.value = std::string(entry.value), .expires = entry.expires};
        return false;
      }));
    }
    return values;
  }

  Reply<std::vector<PutOutcome>> PutEach(std::span<const GuardedPut> puts) override {
    std::vector<StoreEntry> entries;
    for (const GuardedPut& put : puts) {
      entries.push_back({.key = put.key,
                         .value = put.value,
                         .expires = put.expires,
                         .lease = put.lease,
                         .ttl = put.ttl});
    }
    FIRN_TRY(Write(entries));
    return std::vector(puts.size(), PutOutcome::kApplied);
  }

  Database* keyspace() override { return keyspace_ ? &*keyspace_ : database(); }
  Database* database() override { return reader_ ? &reader_->database() : &writer_; }

  Reply<std::vector<std::string>> ListKeyspaces() override {
    return AsReply(database()->Keyspaces());
  }

  // Does not create a missing keyspace, since the name is probably a typo.
  Reply<Done> SelectKeyspace(const std::optional<std::string>& name) override {
    if (!name) {
      keyspace_.reset();
      return Done{};
    }
    FIRN_TRY_ASSIGN(const std::vector<std::string> names, ListKeyspaces());
    if (std::ranges::find(names, *name) == names.end()) {
      const Error miss{ErrorCode::kNotFound,
                       "no such keyspace: " + cli::Write(Notation::kEscaped, *name)};
      return client::Failure{client::FailureKind::kNoKeyspace, miss.Describe()};
    }
    return CreateKeyspace(*name, {});
  }

  Reply<std::vector<WantedKeyspace>> DescribeKeyspaces() override {
    FIRN_TRY_ASSIGN(const std::vector<std::string> names, ListKeyspaces());
    std::vector<WantedKeyspace> keyspaces;
    for (const std::string& name : names) {
      FIRN_TRY_ASSIGN(const auto options, AsReply(StoredKeyspaceOptions(*database(), name)));
      keyspaces.push_back({name, options.value_or(KeyspaceOptions())});
    }
    return keyspaces;
  }

  Reply<KeyspaceOptions> SelectedKeyspaceOptions() override {
    FIRN_TRY_ASSIGN(const auto stored, AsReply(StoredKeyspaceOptions(*database(), keyspace_name_)));
    return stored.value_or(KeyspaceOptions());
  }

  Reply<Done> CreateKeyspace(const std::string& name, const KeyspaceOptions& options) override {
    FIRN_TRY_ASSIGN(keyspace_, AsReply(database()->Keyspace(name, options)));
    keyspace_name_ = name;
    return Done{};
  }

  Reply<Done> DropKeyspace(const std::string& name) override {
    return AsReply(database()->DropKeyspace(name));
  }

  Reply<Done> CatchUp() override { return reader_ ? AsReply(reader_->CatchUp()) : Done{}; }

  Reply<Done> DeferSyncs(bool defers) override {
    if (defers && !defers_syncs_) {
      synced_sequence_ = LastSequence();
    } else if (!defers && defers_syncs_ && LastSequence() != synced_sequence_) {
      FIRN_TRY(AsReply(database()->Sync()));
    }
    defers_syncs_ = defers && !reader_;  // Its sequence advances without a write.
    HideWritesUntilSync(internal::DatabaseHandle::Of(*database()).engine(), defers_syncs_);
    return Done{};
  }

  Reply<Done> Close() override {
    keyspace_.reset();
    return AsReply(database()->Close());
  }

 private:
  static std::optional<std::string> UpperBound(const KeySpan& keys) {
    return keys.end.empty() ? std::nullopt : std::optional(keys.end);
  }
  // Whether the key has this value, or is absent if there is none.
  Result<bool> Holds(std::string_view key, const std::optional<std::string>& value) {
    if (!value) {
      FIRN_TRY_ASSIGN(const bool exists, keyspace()->Contains(key));
      return !exists;
    }
    FIRN_TRY_ASSIGN(const auto stored, keyspace()->Get(key));
    return stored == value;
  }
  WriteOptions OptionsFor(Ttl ttl = {}) const {
    return {.durability = defers_syncs_ ? Durability::kProcess : Durability::kDisk,
            .expire_after = ttl};
  }
  std::uint64_t LastSequence() { return database()->TakeSnapshot().sequence(); }

  // Unlike a batch, these name the limit that a key or value exceeds.
  Reply<WriteOutcome> WriteOne(const StoreEntry& entry) {
    FIRN_TRY(AsReply(entry.is_delete
                         ? keyspace()->Delete(entry.key, OptionsFor())
                         : keyspace()->Put(entry.key, entry.value, OptionsFor(entry.ttl))));
    return WriteOutcome{.revision = LastSequence()};
  }

  std::unique_ptr<OwnerKeeper> owner_keeper_;  // Outlives the database.
  Database writer_;                            // Closed if there is a reader.
  std::optional<Reader> reader_;
  std::optional<Database> keyspace_;
  std::string keyspace_name_;
  bool defers_syncs_ = false;
  std::uint64_t synced_sequence_ = 0;  // While syncs are deferred.
};

}  // namespace

std::unique_ptr<Store> NewDirectoryStore(Database database,
                                         std::unique_ptr<OwnerKeeper> owner_keeper) {
  return std::make_unique<DirectoryStore>(std::move(database), std::move(owner_keeper));
}

std::unique_ptr<Store> NewDirectoryStore(Reader reader) {
  return std::make_unique<DirectoryStore>(std::move(reader));
}

}  // namespace firn::cli
