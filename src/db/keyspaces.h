// SPDX-License-Identifier: Apache-2.0
//
// The keyspaces of a database by name. A keyspace costs a row in their list and, once it was
// opened, some bytes of memory: there may be thousands. Numbers are never given out twice, so
// nothing of a keyspace that was dropped comes back in another. Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "db/format/keyspace.h"
#include "db/format/operand.h"
#include "firn/options.h"
#include "firn/result.h"

namespace firn {

class Engine;

class Keyspaces {
 public:
  Keyspaces(KeyspaceCodecs& codecs, MergeRegistry* merges) : codecs_(codecs), merges_(merges) {}

  using Reference = std::shared_ptr<internal::Keyspace>;

  // The one with this name, made if it is not there. kInvalidArgument for an empty name; kNotFound
  // where it is missing and the database read-only; what reading or writing fails with.
  Result<Reference> Open(Engine& engine, std::string_view name);
  Result<void> SetOptions(Engine& engine, std::string_view name, const KeyspaceOptions& options);
  // Deletes it with all its keys. kNotFound. Its handles answer kNotFound from then on.
  Result<void> Drop(Engine& engine, std::string_view name);
  // Whether there may be rows of keyspaces among the keys. To be asked for once at opening, before
  // any handle is given out.
  const std::atomic<bool>& exist() const { return exist_; }
  void LookFor(const Engine& engine);
  // Empty when there is none of this number.
  std::string NameOf(const Engine& engine, std::uint32_t number);
  // Asks Callbacks::filter about a key as it is stored.
  FilterVerdict Filter(const Engine& engine, std::string_view key, std::string_view value);
  // In order.
  static Result<std::vector<std::string>> Names(const Engine& engine);

 private:
  Result<std::uint32_t> Create(Engine& engine, std::string_view name) FIRN_REQUIRES(mutex_);

  KeyspaceCodecs& codecs_;
  MergeRegistry* const merges_;  // May be null.
  std::atomic<bool> exist_{false};
  Mutex mutex_;
  std::map<std::string, Reference, std::less<>> opened_ FIRN_GUARDED_BY(mutex_);
  Mutex names_mutex_;
  std::map<std::uint32_t, std::string> names_ FIRN_GUARDED_BY(names_mutex_);
};

// kNotFound for a keyspace that was dropped.
Error DroppedKeyspace(const internal::Keyspace& keyspace);

}  // namespace firn
