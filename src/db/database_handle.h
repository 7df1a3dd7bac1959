// SPDX-License-Identifier: Apache-2.0
//
// What a firn::Database refers to: an engine or a cluster, and one of its keyspaces. Translates the
// user's keys to stored keys.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "db/engine.h"
#include "db/read/scan_bounds.h"
#include "db/write/keyspaces.h"
#include "firn/database.h"

namespace firn::remote {
class RemoteDatabase;
struct Mutation;
}  // namespace firn::remote

namespace firn::internal {

// The error for a plain key that starts with the keyspace mark.
Error ReservedKey();
// The error for a handle that belongs to a different database.
Error OtherDatabase();
// The error for WriteOptions::expire_after with a batch.
Error ExpiryOfBatch();

// Operations with stored keys, and the keyspaces that they write to.
struct PlacedBatch {
  std::string operations;
  std::vector<Keyspaces::Reference> keyspaces;
};

class DatabaseHandle {
 public:
  // Whether destroying the handle closes the engine.
  enum class OnDestruction { kCloses, kLeavesOpen };

  // A handle for the whole database. Closes it on destruction.
  explicit DatabaseHandle(std::shared_ptr<Engine> engine)
      : DatabaseHandle(std::move(engine), nullptr, OnDestruction::kCloses) {}
  DatabaseHandle(std::shared_ptr<Engine> engine, Keyspaces::Reference keyspace,
                 OnDestruction on_destruction)
      : engine_(std::move(engine)),
        keyspace_(std::move(keyspace)),
        on_destruction_(on_destruction) {}
  [[gnu::visibility("hidden")]] DatabaseHandle(std::shared_ptr<remote::RemoteDatabase> remote,
                                               Keyspaces::Reference keyspace,
                                               OnDestruction on_destruction)
      : remote_(std::move(remote)),
        keyspace_(std::move(keyspace)),
        on_destruction_(on_destruction) {}
  // NOLINTNEXTLINE(bugprone-exception-escape): Close returns its failures; a throw is fatal.
  ~DatabaseHandle() {
    if (on_destruction_ == OnDestruction::kCloses) {
      static_cast<void>(CloseDatabase());
    }
  }

  static const DatabaseHandle& Of(const Database& database);

  // Null unless the database is a cluster. It then has no engine.
  const std::shared_ptr<remote::RemoteDatabase>& remote() const { return remote_; }
  // On a cluster, returns kUnsupported: "<feature> is not supported on a cluster: <advice>".
  [[gnu::visibility("hidden")]] Result<void> RequireEngine(std::string_view feature,
                                                           std::string_view advice) const;
  // Differs for each open of a database.
  [[gnu::visibility("hidden")]] const void* identity() const;
  [[gnu::visibility("hidden")]] Result<void> CloseDatabase() const;

  Engine& engine() const { return *engine_; }
  const std::shared_ptr<Engine>& engine_reference() const { return engine_; }
  const Keyspaces::Reference& keyspace() const { return keyspace_; }  // Null: the whole database.

  // Returns the stored form of the key, which may point into the empty string `buffer`.
  // kInvalidArgument for a reserved key.
  [[gnu::always_inline]] Result<std::string_view> StoredKey(std::string_view key,
                                                            std::string& buffer) const {
    if (keyspace_ == nullptr) [[likely]] {
      return IsKeyspaceKey(key) ? ReservedKey() : Result<std::string_view>(key);
    }
    FIRN_TRY(CheckKeyspace());
    buffer.reserve(keyspace_->prefix.size() + key.size());
    return std::string_view(buffer.append(keyspace_->prefix).append(key));
  }

  // Writes the single operation in request.key and request.value.
  Result<void> Write(CommitRequest& request, const WriteOptions& options) const;
  Result<void> Write(const WriteBatch& batch, const WriteOptions& options) const;
  [[gnu::visibility("hidden")]] Result<std::int64_t> Increment(std::string_view key,
                                                               std::int64_t number,
                                                               const WriteOptions& options) const;
  // Like Write, and returns the sum of each add. Not for a cluster.
  [[gnu::visibility("hidden")]] Result<std::vector<std::int64_t>> WriteForSums(
      const WriteBatch& batch, const WriteOptions& options) const;
  // For a cluster. They refer to the batch.
  [[gnu::visibility("hidden")]] Result<std::vector<remote::Mutation>> MutationsOf(
      const WriteBatch& batch) const;
  [[gnu::visibility("hidden")]] Result<PlacedBatch> Place(
      const WriteBatch& batch,
      std::optional<std::chrono::milliseconds> lifetime = std::nullopt) const;
  [[gnu::visibility("hidden")]] Result<std::vector<std::optional<std::string>>> MultiGet(
      std::span<const std::string_view> keys, const ReadOptions& options, ReadMode mode) const;
  ScanScope scope() const {
    return keyspace_ == nullptr ? ScanScope::kAllButKeyspaces : ScanScope::kOneKeyspace;
  }
  // Translates the bounds to stored keys.
  [[gnu::visibility("hidden")]] ScanOptions Stored(const ScanOptions& options) const;

  // Fails with kNotFound if the keyspace was dropped.
  [[gnu::visibility("hidden")]] Result<void> CheckKeyspace() const;

 private:
  [[gnu::visibility("hidden")]] Result<void> WriteToEngine(const WriteBatch& batch,
                                                           const WriteOptions& options,
                                                           CommitRequest& request) const;
  // Calls `visit` with the operations for each keyspace of the batch, in order.
  template <typename Visit>
  Result<void> VisitSections(const WriteBatch& batch, const Visit& visit) const;

  const std::shared_ptr<Engine> engine_;
  const std::shared_ptr<remote::RemoteDatabase> remote_;
  const Keyspaces::Reference keyspace_;
  const OnDestruction on_destruction_;
};

// Stands in for the handle of an empty Database.
[[gnu::cold, gnu::noinline]] const DatabaseHandle& ClosedHandle();

}  // namespace firn::internal

namespace firn {

struct OptionValues;

// The first and the last step of Database::Open. SystemEnvironment has real files and threads, and
// adjusts the options to them.
Environment SystemEnvironment(OptionValues& values);
Database DatabaseOf(std::shared_ptr<Engine> engine);

}  // namespace firn

inline const firn::internal::DatabaseHandle& firn::Database::handle() const {
  return handle_ != nullptr ? *handle_ : internal::ClosedHandle();
}

inline const firn::internal::DatabaseHandle& firn::internal::DatabaseHandle::Of(
    const Database& database) {
  return database.handle();
}
