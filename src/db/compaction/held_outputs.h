// SPDX-License-Identifier: Apache-2.0
//
// Writes the entries that stay in the source level because they must not pass a damaged table
// (damage.h). The outputs lie within the damaged range. Level 0 gets one per layer between
// overlapping damaged tables, so that no output holds entries both newer and older than a damaged
// table. A target table that the plan has no room for acts like a damaged one (FirstKeysOf). Not
// thread-safe.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "db/version/damage.h"
#include "db/version/table_output.h"
#include "firn/result.h"
#include "format/entry.h"
#include "sstable/table_cursor.h"

namespace firn {

class HeldOutputs {
 public:
  // `holds` is sorted by smallest key. The outputs belong to `level`.
  HeldOutputs(std::vector<HeldRange> holds, const TableOutput::Setup& setup, int level);

  // True if no damaged table affects the compaction.
  bool empty() const { return holds_.empty(); }

  // Advances to the key of the next entry. Keys must ascend.
  void Enter(std::string_view key);
  // Whether a damaged table may hold the key. If so, its tombstones must be kept.
  bool MayBeInDamaged() const { return !active_.empty(); }
  // Whether this version of the key has to stay above a damaged table.
  bool Holds(SequenceNumber sequence) const;
  // Whether the keys passed a damaged table of the target level since the last call. No output in
  // that level may span such a table.
  bool TakePassedTarget() { return std::exchange(passed_target_, false); }

  // Returns the output for the next entry. Requires Holds. kNoSpace, kIo.
  Result<TableOutput*> OutputFor(const Entry& entry);
  Result<void> Finish();
  // Hands over the tables that have been finished since the last call.
  std::vector<VersionEdit::Added> TakeFinished() { return std::exchange(added_, {}); }

 private:
  struct Layer {
    explicit Layer(const TableOutput::Setup& setup) : output(setup) {}
    TableOutput output;
    std::size_t stretch = 0;  // stretch_ when the output was started.
    std::size_t key = 0;      // keys_ at the last entry added.
  };
  std::size_t LayerOf(SequenceNumber sequence) const;
  Result<void> FinishLayer(Layer& layer);

  const std::vector<HeldRange> holds_;
  const TableOutput::Setup setup_;
  const int level_;
  std::vector<SequenceNumber> bounds_;  // Newest sequences of the damaged tables of level 0.
  std::vector<std::unique_ptr<Layer>> layers_;
  std::vector<const HeldRange*> active_;  // Holds that cover the current key.
  std::size_t next_ = 0;
  std::size_t stretch_ = 0;  // Incremented whenever active_ changes.
  bool passed_target_ = false;
  std::size_t keys_ = 0;
  std::string key_;
  std::vector<VersionEdit::Added> added_;
};

}  // namespace firn
