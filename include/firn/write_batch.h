// SPDX-License-Identifier: Apache-2.0
//
// A list of writes that is applied atomically, even across a crash. Later operations on a key
// override earlier ones. Not thread-safe.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "firn/language.h"

#pragma GCC visibility push(default)
namespace firn {

class Database;

namespace internal {
class DatabaseHandle;
struct Keyspace;
}  // namespace internal

// One operation of a batch.
struct BatchEntry {
  // The call that added the operation.
  enum class Kind : std::uint8_t { kPut, kDelete, kDeleteRange, kMerge, kAdd, kAppend };

  Kind kind = Kind::kPut;
  std::string_view key;    // For kDeleteRange, the inclusive lower bound.
  std::string_view value;  // The value of a put, or the operand (as text for kAdd).
  std::optional<std::string_view> upper{};                         // For kDeleteRange.
  std::optional<std::chrono::system_clock::time_point> expires{};  // For kPut; see ChangeStream.
  std::optional<std::string_view> keyspace{};  // Unset: the keyspace the batch is written to.
                                               // Empty: the database itself.
  // In a batch, the lifetime that a call ending in WithExpiry has given the operation.
  std::optional<std::chrono::milliseconds> expire_after{};
};

// A list of writes that Database::Write applies atomically, even across a crash. Later operations
// on a key override earlier ones. Not thread-safe.
class WriteBatch {
 public:
  // Sets the value of `key`. The size limits of keys and values are checked when the batch is
  // written.
  void Put(std::string_view key, std::string_view value);
  // Puts a value that becomes invisible at `expires`. For a lifetime, use PutWithExpiry, which does
  // not depend on this machine's clock.
  void Put(std::string_view key, std::string_view value,
           std::chrono::system_clock::time_point expires);
  // Deletes `key`, whether or not it exists.
  void Delete(std::string_view key);
  // Deletes all keys in [lower, upper); without `upper`, the range is unbounded above. Does not
  // affect later operations in the batch.
  void DeleteRange(std::string_view lower, std::optional<std::string_view> upper);
  // Writes an operand for the keyspace's merge operator: see Database::Merge.
  void Merge(std::string_view key, std::string_view operand);
  // Adds to a number that is stored as decimal text: see Database::Add.
  void Add(std::string_view key, std::int64_t number);
  // Adds bytes to the end of a value, without reading it: see Database::Append.
  void Append(std::string_view key, std::string_view bytes);
  // Like Put, with the effect of WriteOptions::expire_after. The lifetime begins at the write.
  void PutWithExpiry(std::string_view key, std::string_view value,
                     std::chrono::milliseconds expire_after);
  // Like Merge, with the effect of WriteOptions::expire_after.
  void MergeWithExpiry(std::string_view key, std::string_view operand,
                       std::chrono::milliseconds expire_after);
  // Like Add, with the effect of WriteOptions::expire_after.
  void AddWithExpiry(std::string_view key, std::int64_t number,
                     std::chrono::milliseconds expire_after);
  // Like Append, with the effect of WriteOptions::expire_after.
  void AppendWithExpiry(std::string_view key, std::string_view bytes,
                        std::chrono::milliseconds expire_after);

  // Directs subsequent operations to `keyspace`, which may be the database itself:
  // batch.For(users).Put(…). Operations before the first call go to the handle that writes the
  // batch. Another database, or a later open of this one, refuses the batch.
  WriteBatch& For(const Database& keyspace);

  // Appends all operations of `other` to this batch.
  void Append(const WriteBatch& other);
  // Calls `visit` for each operation, in order.
  void ForEach(const std::function<void(const BatchEntry&)>& visit) const;

  // Removes all operations, so that the batch can be used again.
  void Clear();
  // Returns whether the batch has no operations.
  bool empty() const { return count_ == 0; }
  // Returns the number of operations.
  std::size_t count() const { return count_; }

  // Size of the encoded batch, which is roughly what it adds to the WAL.
  std::size_t bytes() const { return operations_.size(); }

  // For internal use: the operations (docs/internals/format/wal.md, "operation").
  std::string_view encoded() const { return operations_; }

 private:
  friend class internal::DatabaseHandle;
  // The target keyspace of the operations from byte offset `begin` onwards.
  struct Section {
    std::size_t begin;
    bool is_for_writer;
    std::shared_ptr<internal::Keyspace> keyspace;  // Null: the database itself.
    const void* engine = nullptr;                  // The target's engine, unless is_for_writer.
  };

  void NoteKey(std::string_view key);

  std::string operations_;
  std::size_t count_ = 0;
  std::vector<Section> sections_;  // Operations before the first go to the writing handle.
  // A put expires, or a key or range overlaps the keys reserved for keyspaces.
  bool needs_placement_ = false;
};

}  // namespace firn
#pragma GCC visibility pop
