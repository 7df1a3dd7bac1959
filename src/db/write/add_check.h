// SPDX-License-Identifier: Apache-2.0
//
// Checks the adds of one write against the values that they change (docs/internals/invariants.md
// I-E33). Only the commit leader knows those values for sure, but all writers wait for it, so it
// must neither read the disk nor call the program's merge operator. The writer therefore reads
// the values first, on its own thread. The leader takes a value from the memtables if it is there,
// and else uses what the writer has read, if no write can have changed it since. If neither works,
// it sends the writer back to read again.
//
// The log gets the add as the same operand as ever, which replays unchecked. Where that could give
// another sum, a put of the bare number precedes it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "db/tree/engine_setup.h"
#include "db/tree/view.h"
#include "firn/result.h"
#include "format/operand.h"
#include "memtable/insertion_queue.h"
#include "wal/operations.h"

namespace firn {

bool IsAdd(const BatchOperation& operation);

class AddCheck {
 public:
  // `operations` must be valid, have their write times, and outlive the check.
  AddCheck(const EngineSetup& setup, const CurrentView& view, std::string_view operations);

  // The keys that have an add.
  std::string_view smallest_key() const { return keys_.front().name; }
  std::string_view largest_key() const { return keys_.back().name; }

  // For the writer, before it joins the commit queue. May wait for the disk or the archive.
  void ReadValues();
  // Whether the writer must call ReadValues before it joins the queue again.
  bool needs_values() const { return needs_values_; }

  // For the leader, once all earlier writes are in the memtable. Returns the operations to write,
  // or nullopt if there is a refusal, or if it needs values.
  std::optional<std::string_view> Decide();
  // For the leader, with each add of those operations in turn. Inserts its sum, so that the next
  // add finds a plain value. Returns false if the caller must insert the operand instead.
  bool InsertSum(std::string_view key, SequenceNumber sequence, InsertionQueue& insertions);

  // An error if the write is refused.
  const Result<void>& refusal() const { return refusal_; }
  std::int64_t last_sum() const { return last_sum_; }
  std::vector<std::int64_t> AllSums() const;

 private:
  // A key's value, and what tells whether it is still current.
  struct Reading {
    Result<MergeResult> value;
    SequenceNumber newest{};            // The key's newest version in the memtables, or 0.
    std::uint64_t active_memtable = 0;  // How many memtables preceded the active one.
    std::uint64_t bulk_loads = 0;
  };
  struct Key {
    std::string_view name{};
    std::optional<Reading> reading{};
    // While the operations are run: the value, once known, and the operands that follow it.
    std::optional<MergeResult> value{};
    std::vector<std::string_view> operands{};
  };
  struct Add {
    std::string_view name{};
    std::size_t index = 0;
    Key* key = nullptr;
  };
  struct Sum {
    Kind kind;
    std::string stored;
    bool has_kept_expiry;
    std::int64_t number;
  };
  enum class Role : std::uint8_t { kWriter, kLeader };

  Result<void> Run(Role role);
  void NoteOperation(const BatchOperation& operation);
  Result<void> RunAdd(const BatchOperation& add, Role role);
  Result<MergeResult> ValueOf(Key& key, Role role);
  Result<void> ApplyOwnOperands(Key& key, Role role);
  bool MayBlock(Role role) const;
  Error SendBack();

  const EngineSetup& setup_;
  const CurrentView& view_;
  const std::string_view operations_;
  std::vector<Key> keys_;  // Those with an add, sorted.
  std::vector<Add> adds_;  // In order. They spare the leader a search for each.
  // What the merge operator has made of a value, by the index of the add that follows.
  std::map<std::size_t, std::pair<MergeResult, Result<MergeResult>>> merged_;
  int reads_ = 0;
  bool needs_values_ = false;

  // The outcome of the last run.
  Result<void> refusal_;
  std::vector<Sum> sums_;
  std::size_t inserted_sums_ = 0;
  std::int64_t last_sum_ = 0;
  std::size_t position_ = 0;  // In operations_, of the operation that is being run.
  std::string rewritten_;     // The first copied_ bytes of operations_, with the added puts.
  std::size_t copied_ = 0;
};

}  // namespace firn
