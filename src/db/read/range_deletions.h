// SPDX-License-Identifier: Apache-2.0
//
// Checks keys against the range tombstones that one reader sees, and reuses the last result for
// nearby keys. Not thread-safe. The View must outlive it.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "db/tree/view.h"
#include "format/keyspace.h"
#include "format/range_tombstone.h"

namespace firn {

class RangeDeletions {
 public:
  // `hides_keyspaces` treats all keyspace keys as a deleted range.
  RangeDeletions(const View& view, SequenceNumber as_of, bool hides_keyspaces)
      : as_of_(as_of),
        of_tables_(view.version->range_tombstones()),
        hides_keyspaces_(hides_keyspaces) {
    Add(*view.active);
    for (const FrozenMemtable& frozen : view.frozen_newest_first) {
      Add(*frozen.memtable);
    }
    if (view.own_writes != nullptr && !view.own_writes->ranges().empty()) {
      own_ = &view.own_writes->ranges();
      last_own_ = view.last_own;
    }
    is_empty_ = own_ == nullptr && of_tables_.empty() && of_memtables_.empty() && !hides_keyspaces;
  }

  bool empty() const { return is_empty_; }
  // Whether the key's entry with this sequence is hidden.
  bool Hide(std::string_view key, SequenceNumber entry) {
    if (!cover_ || !cover_->Holds(key)) {
      cover_ = At(key);
    }
    return entry < cover_->sequence;
  }
  // The cover of the last key passed to Hide.
  const RangeCover& cover() const { return *cover_; }

 private:
  void Add(const Memtable& memtable) {
    if (!memtable.ranges().empty()) {
      of_memtables_.push_back(&memtable.ranges());
    }
  }
  RangeCover At(std::string_view key) const {
    RangeCover cover = of_tables_.At(key, as_of_);
    for (const RangeHistory* history : of_memtables_) {
      cover.Join(history->At(key, as_of_));
    }
    if (own_ != nullptr) {
      cover.Join(own_->At(key, last_own_));
    }
    if (hides_keyspaces_) {
      cover.Join(CoverOfKeyspaces(key));
    }
    return cover;
  }

  static RangeCover CoverOfKeyspaces(std::string_view key) {
    if (key < kKeyspaceMark) {
      return {.sequence = {}, .lower = {}, .upper = kKeyspaceMark};
    }
    return key < kKeyspacesEnd
               ? RangeCover{.sequence = kSequenceMax,
                            .lower = kKeyspaceMark,
                            .upper = kKeyspacesEnd}
               : RangeCover{.sequence = {}, .lower = kKeyspacesEnd, .upper = std::nullopt};
  }

  const SequenceNumber as_of_;
  const RangeSet& of_tables_;
  const bool hides_keyspaces_;
  std::vector<const RangeHistory*> of_memtables_;
  const RangeHistory* own_ = nullptr;  // A transaction's own range deletions.
  SequenceNumber last_own_;
  bool is_empty_;
  std::optional<RangeCover> cover_;
};

}  // namespace firn
