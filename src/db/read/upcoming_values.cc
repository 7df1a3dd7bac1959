// SPDX-License-Identifier: Apache-2.0
#include "db/read/upcoming_values.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>

#include "base/check.h"

namespace firn {

namespace {

// Walks the visible versions in the rest of one block.
class BlockWalk {
 public:
  BlockWalk(const Table::Cursor& cursor, const ScanPosition& scan) : cursor_(cursor), scan_(scan) {
    Next();
  }

  bool valid() const { return state_.has_value(); }
  std::string_view key() const { return key_; }
  const KeyState& state() const { return *state_; }

  void Next() {
    state_.reset();
    while (const std::optional<Entry> entry = cursor_.Peek(steps_++, scan_.forward, key_)) {
      if (entry->sequence <= scan_.as_of) {
        state_ = KeyState{entry->sequence, entry->kind, entry->value};
        return;
      }
    }
  }

 private:
  const Table::Cursor& cursor_;
  const ScanPosition& scan_;
  std::uint32_t steps_ = 0;
  std::string key_;
  Found state_;
};

// Moves all walks past `key`, and returns its newest version.
KeyState PassKey(std::span<BlockWalk> walks, std::string_view key) {
  KeyState newest{.sequence = {}, .kind = Kind::kDelete, .value = {}};
  for (BlockWalk& walk : walks) {
    for (; walk.valid() && walk.key() == key; walk.Next()) {
      newest = walk.state().sequence >= newest.sequence ? walk.state() : newest;
    }
  }
  return newest;
}

}  // namespace

std::vector<BlobReference> UpcomingValues(const ScanPosition& scan, std::size_t keys_max) {
  FIRN_CHECK(!scan.cursors.empty());
  std::vector<BlockWalk> walks;
  walks.reserve(scan.cursors.size());
  for (const Table::Cursor* cursor : scan.cursors) {
    walks.emplace_back(*cursor, scan);
  }
  const auto comes_before = [&scan](std::string_view a, std::string_view b) {
    return scan.forward ? a < b : b < a;
  };
  std::vector<BlobReference> references;
  std::string key;
  for (std::size_t passed = 0; passed <= keys_max && std::ranges::all_of(walks, &BlockWalk::valid);
       ++passed) {
    key = std::ranges::min_element(walks, comes_before, &BlockWalk::key)->key();
    if (key < scan.bounds.lower || (scan.bounds.upper && key >= *scan.bounds.upper)) {
      break;
    }
    const KeyState newest = PassKey(walks, key);
    if (passed == 0 || !IsBlobReference(newest.kind) ||
        (HasExpiry(newest.kind) && IsExpired(newest.value, scan.now))) {
      continue;
    }
    if (const auto reference = ParseBlobReference(newest.kind, newest.value)) {
      references.push_back(*reference);
    }
  }
  return references;
}

}  // namespace firn
