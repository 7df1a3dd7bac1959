// SPDX-License-Identifier: Apache-2.0
//
// Collects the damage that readers and the scrub find in a database's files. A table counts only
// while it is live, so neither a reader of an old Version nor a race with a compaction can make a
// healthy database look damaged. Thread-safe; noting does no I/O and calls no user code.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/strong_id.h"
#include "env/alarm.h"
#include "firn/result.h"

namespace firn {

class Version;

class DamageRegistry {
 public:
  DamageRegistry() : DamageRegistry(std::make_shared<Alarm>()) {}
  explicit DamageRegistry(std::shared_ptr<Alarm> housekeeping)
      : housekeeping_(std::move(housekeeping)) {}

  // Each keeps only the first error, as kCorruption. Damage outside tables is never forgotten.
  void NoteTable(TableNumber table, const Error& error) { Note(table, error); }
  void NoteOther(const Error& error) { Note(std::nullopt, error); }
  // Call when a table has been healed, or a removed one has lost its last reader.
  void ForgetTable(TableNumber table);

  std::optional<Error> OfTable(TableNumber table) const;
  bool HasTable(TableNumber table) const { return OfTable(table).has_value(); }
  // Returns the earliest damage that affects `version`.
  std::optional<Error> First(const Version& version) const;
  // Returns the damage that affects `version` and that no earlier call has returned.
  std::vector<Error> TakeUnreported(const Version& version);
  // Costs one atomic load.
  bool empty() const { return is_empty_.load(std::memory_order_acquire); }

 private:
  struct Finding {
    std::optional<TableNumber> table;
    Error error;
    bool is_reported = false;

    bool Affects(const Version& version) const;
  };

  void Note(std::optional<TableNumber> table, const Error& error);

  const std::shared_ptr<Alarm> housekeeping_;
  std::atomic<bool> is_empty_{true};
  mutable Mutex mutex_;
  std::vector<Finding> findings_ FIRN_GUARDED_BY(mutex_);  // Oldest first.
};

}  // namespace firn
