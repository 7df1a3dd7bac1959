// SPDX-License-Identifier: Apache-2.0
//
// Maps names to keyspaces. Each costs one row and, once opened, a little memory, so there may be
// thousands. Numbers are never reused, so a dropped keyspace's data cannot reappear in another.
// Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "firn/options.h"
#include "firn/result.h"
#include "format/keyspace.h"
#include "format/merge_registry.h"

namespace firn {

class ReadPath;
struct EngineState;

class Keyspaces {
 public:
  // Commits encoded operations.
  using Writer = std::function<Result<void>(std::string_view operations)>;
  Keyspaces(const EngineState& state, ReadPath& reads, Writer write);

  using Reference = std::shared_ptr<internal::Keyspace>;

  // Opens or creates the keyspace. Fails with kInvalidArgument for an empty name, kNotFound if it
  // is missing from a read-only database, or any read or write error.
  Result<Reference> Open(std::string_view name);
  Result<void> SetOptions(std::string_view name, const KeyspaceOptions& options);
  // See StoredKeyspaceOptions.
  Result<std::optional<KeyspaceOptions>> GetOptions(std::string_view name) const;
  // Deletes the keyspace and its keys, or fails with kNotFound. Its handles then return kNotFound.
  Result<void> Drop(std::string_view name);
  // Returns the encoded operations that Drop would write.
  Result<std::string> DropOperations(std::string_view name) const;
  // For a reader: makes the handles of keyspaces that the writer has dropped return kNotFound.
  Result<void> NoteDropped();
  // Call once at open, before creating any handle. If the rows are only in the archive, the first
  // Open reads them.
  void Load();
  // Returns an empty string for an unknown number. Read errors are not cached.
  Result<std::string> NameOf(std::uint32_t number);
  // Applies Callbacks::filter to a stored key.
  FilterVerdict Filter(std::string_view key, std::string_view value);
  // Returns the names in sorted order.
  Result<std::vector<std::string>> Names() const;

 private:
  // Binds the merge operators and codecs of all keyspaces. Returns false if a read failed.
  bool BindAll();
  Result<std::uint32_t> Create(std::string_view name) FIRN_REQUIRES(mutex_);

  const EngineState& state_;
  ReadPath& reads_;
  const Writer write_;
  KeyspaceCodecs& codecs_;
  MergeRegistry* const merges_;  // May be null.
  std::atomic<bool> is_load_deferred_{false};
  Mutex mutex_;
  std::map<std::string, Reference, std::less<>> opened_ FIRN_GUARDED_BY(mutex_);
  Mutex names_mutex_;
  std::map<std::uint32_t, std::string> names_ FIRN_GUARDED_BY(names_mutex_);
};

// kNotFound for a keyspace that was dropped.
Error DroppedKeyspace(const internal::Keyspace& keyspace);

}  // namespace firn
