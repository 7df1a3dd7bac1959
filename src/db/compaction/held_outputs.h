// SPDX-License-Identifier: Apache-2.0
//
// What a merge leaves in the level that it comes from, since it may not pass a damaged table
// (damage.h): tables that lie within the range of the damage. In level 0 there is one for each
// layer between damaged tables that overlap, so that none holds both newer and older keys than one
// of them. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "db/compaction/damage.h"
#include "db/format/entry.h"
#include "db/version/version_set.h"
#include "firn/result.h"

namespace firn {

class HeldOutputs {
 public:
  // `holds` in the order of their first keys; the outputs belong to `level`.
  HeldOutputs(std::vector<Hold> holds, const TableOutput::Setup& setup, int level);

  // Whether a merge meets no damage, and nothing else need be asked.
  bool empty() const { return holds_.empty(); }

  // The key of the next entry; keys ascend.
  void Enter(std::string_view key);
  // Whether a damaged table may hold the key. Then a tombstone of it has to stay.
  bool MayBeInDamaged() const { return !active_.empty(); }
  // Whether this version of the key has to stay above a damaged table.
  bool Holds(SequenceNumber sequence) const;
  // Whether the keys since the last one that returned true have passed a damaged table of the
  // target level: no table of that level may lie around it.
  bool TakePassedTarget() { return std::exchange(passed_target_, false); }

  // Where the entry, the next in order, is to be added. Requires Holds. kNoSpace, kIo.
  Result<TableOutput*> OutputFor(const Entry& entry);
  Result<void> Finish();
  // Those that are finished.
  const std::vector<VersionEdit::Added>& added() const { return added_; }

 private:
  struct Layer {
    explicit Layer(const TableOutput::Setup& setup) : output(setup) {}
    TableOutput output;
    std::size_t stretch = 0;  // That it was begun in.
    std::size_t key = 0;      // That it holds last.
  };
  std::size_t LayerOf(SequenceNumber sequence) const;
  Result<void> FinishLayer(Layer& layer);

  const std::vector<Hold> holds_;
  const TableOutput::Setup setup_;
  const int level_;
  std::vector<SequenceNumber> bounds_;  // Newest sequences of the damaged tables of level 0.
  std::vector<std::unique_ptr<Layer>> layers_;
  std::vector<const Hold*> active_;  // Those whose range the key is in.
  std::size_t next_ = 0;
  std::size_t stretch_ = 0;  // Counts stretches of keys that are in the same ranges.
  bool passed_target_ = false;
  std::size_t keys_ = 0;
  std::string key_;
  std::vector<VersionEdit::Added> added_;
};

}  // namespace firn
