// SPDX-License-Identifier: Apache-2.0
#include "replica/state/recent_changes.h"

#include <algorithm>
#include <bit>
#include <utility>

namespace firn {

RecentChanges::RecentChanges(std::uint64_t revision, std::uint64_t next_revision)
    : opened_at_(revision), start_(std::max(revision, next_revision - 1)), complete_up_to_(start_) {
  complete_after_.fill(start_);
}

void RecentChanges::AddGroup(std::uint64_t first_revision, std::uint64_t count,
                             ChangeBlockWriter& changes) {
  changes.EndBlock();
  const MutexLock lock(mutex_);
  for (; !blocks_.empty() && blocks_.back().last_revision >= first_revision; blocks_.pop_back()) {
    bytes_ -= blocks_.back().memory_bytes();
  }
  // A group that turns the time back may write nothing. It still counts as a revision here.
  complete_up_to_ = first_revision + std::max<std::uint64_t>(count, 1) - 1;
  NoteLoss(changes.lost_keyspaces(), complete_up_to_);
  for (ChangeBlock& block : changes.blocks()) {
    bytes_ += block.memory_bytes();
    blocks_.push_back(std::move(block));
  }
  changes.Clear();
  for (; bytes_ > kRecentChangeBytesMax && blocks_.front().last_revision < first_revision;
       blocks_.pop_front()) {
    NoteLoss(blocks_.front().keyspaces, blocks_.front().last_revision);
    bytes_ -= blocks_.front().memory_bytes();
  }
}

void RecentChanges::NoteLoss(KeyspaceMask keyspaces, std::uint64_t up_to) {
  for (; keyspaces != 0; keyspaces &= keyspaces - 1) {
    std::uint64_t& after = complete_after_[static_cast<std::size_t>(std::countr_zero(keyspaces))];
    after = std::max(after, up_to);
  }
}

RecentChanges::Found RecentChanges::FindBlocks(std::uint64_t after, std::uint64_t up_to,
                                               KeyspaceMask keyspaces) const {
  constexpr std::size_t kSearchedBlocksMax = 4'096;
  constexpr std::size_t kFoundBlocksMax = 64;
  const std::uint64_t position = after == opened_at_ ? start_ : after;
  const MutexLock lock(mutex_);
  bool is_lost = up_to > complete_up_to_;
  for (KeyspaceMask rest = keyspaces; rest != 0 && !is_lost; rest &= rest - 1) {
    is_lost = position < complete_after_[static_cast<std::size_t>(std::countr_zero(rest))];
  }
  if (is_lost) {
    return {.is_lost = true};
  }
  Found found{.searched_up_to = up_to};
  auto block = std::ranges::upper_bound(blocks_, after, {}, &ChangeBlock::last_revision);
  // A view has all of a group or none of it.
  for (std::size_t searched = 1; block != blocks_.end() && block->last_revision <= up_to;
       ++block, ++searched) {
    if ((block->keyspaces & keyspaces) != 0) {
      found.blocks.push_back(*block);
    }
    if (searched == kSearchedBlocksMax || found.blocks.size() == kFoundBlocksMax) {
      found.searched_up_to = block->last_revision;
      break;
    }
  }
  return found;
}

}  // namespace firn
