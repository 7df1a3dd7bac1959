// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "db/engine.h"
#include "db/keyspaces.h"
#include "firn/database.h"

namespace firn::internal {

// Of a key of the database itself that looks like one of a keyspace.
Error ReservedKey();
// Of a keyspace, or the whole, of another database than that which is written to or read.
Error OtherDatabase();

// Operations as they are stored, and the keyspaces that they are for.
struct PlacedBatch {
  std::string operations;
  std::vector<Keyspaces::Reference> keyspaces;
};

class DatabaseHandle {
 public:
  // What becomes of the engine when the handle ends.
  enum class OnDestruction { kCloses, kLeavesOpen };

  // Of the whole database, which it closes when it ends.
  explicit DatabaseHandle(std::shared_ptr<Engine> engine)
      : DatabaseHandle(std::move(engine), nullptr, OnDestruction::kCloses) {}
  DatabaseHandle(std::shared_ptr<Engine> engine, Keyspaces::Reference keyspace,
                 OnDestruction on_destruction)
      : engine_(std::move(engine)),
        keyspace_(std::move(keyspace)),
        on_destruction_(on_destruction) {}
  // NOLINTNEXTLINE(bugprone-exception-escape): Close returns its failures; a throw is fatal.
  ~DatabaseHandle() {
    if (on_destruction_ == OnDestruction::kCloses) {
      static_cast<void>(engine_->Close());
    }
  }

  Engine& engine() const { return *engine_; }
  const std::shared_ptr<Engine>& engine_reference() const { return engine_; }
  const Keyspaces::Reference& keyspace() const { return keyspace_; }  // Null: the whole database.

  // `use(key)` with the key as it is stored. kInvalidArgument for one that only keyspaces may have.
  template <typename Use>
  auto WithKey(std::string_view key, Use&& use) const -> decltype(use(key)) {
    if (keyspace_ == nullptr) [[likely]] {
      if (IsOfKeyspaces(key)) [[unlikely]] {
        return ReservedKey();
      }
      return use(key);
    }
    if (keyspace_->is_dropped.load(std::memory_order_relaxed)) {
      return DroppedKeyspace(*keyspace_);
    }
    std::string stored;
    stored.reserve(keyspace_->prefix.size() + key.size());
    stored.append(keyspace_->prefix).append(key);
    return use(stored);
  }

  // A single operation, whose key and value are set.
  Result<void> Write(CommitRequest& request, const WriteOptions& options) const;
  Result<void> Write(const WriteBatch& batch, const WriteOptions& options) const;
  Result<std::vector<std::optional<std::string>>> MultiGet(std::span<const std::string_view> keys,
                                                           const ReadOptions& options) const;
  Iterator NewIterator(const ScanOptions& options) const;
  [[gnu::visibility("hidden")]] Result<PlacedBatch> Place(
      const WriteBatch& batch,
      std::optional<std::chrono::milliseconds> lifetime = std::nullopt) const;
  ScanScope scope() const {
    return keyspace_ == nullptr ? ScanScope::kAllButKeyspaces : ScanScope::kOneKeyspace;
  }
  // The same keys as they are stored.
  [[gnu::visibility("hidden")]] ScanOptions Stored(const ScanOptions& options) const;

  // Of the whole database; that of a keyspace only syncs.
  Result<void> Close() const;

  // Fails with kNotFound if the keyspace was dropped.
  [[gnu::visibility("hidden")]] Result<void> CheckKeyspace() const;

 private:
  const std::shared_ptr<Engine> engine_;
  const Keyspaces::Reference keyspace_;
  const OnDestruction on_destruction_;
};

}  // namespace firn::internal
