// SPDX-License-Identifier: Apache-2.0
//
// Reads a page of the change feed. Every member has the same rows, so a follower needs only its
// revision to continue on any of them. With recent changes, that holds as far as they reach back.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>

#include "replica/state/change_blocks.h"
#include "replica/state/store_view.h"
#include "replica/types/database_commands.h"

namespace firn {

struct ChangeQuery {
  std::uint64_t after = 0;
  std::optional<Span> span{};        // Unset: all keyspaces.
  std::string_view keyspace_name{};  // It must match too, because the user is authorized by it.
  std::size_t count_max = SIZE_MAX;  // At least 1.
  std::size_t bytes_max = std::size_t{1} << 20;  // Only a single change exceeds it.
  bool accepts_recent = false;                   // See RecentChanges.
};

struct ChangePage {
  // Only a page without changes has a loss.
  enum class Loss : std::uint8_t {
    kNone,
    kNotKept,  // The feed is off, and the query accepts no recent changes.
    kMissed,   // The next change has expired, or is from before the feed or a restore.
    kFuture,  // The view has not reached the revision. If it is current, this history never had it.
  };

  Loss loss = Loss::kNone;
  std::uint64_t revision = 0;  // Where to continue.
  bool has_more = false;
};

// The change's views last until `visit` returns. May wait for the disk.
Result<ChangePage> ReadChanges(const StoreView& view, const ChangeQuery& query,
                               const std::function<void(const FoundChange&)>& visit);
// True only if ReadChanges would reach the view's revision without a change. It is quick and reads
// only memory, so it may return false although that is so.
bool HasNoNewChanges(const StoreView& view, const ChangeQuery& query);

}  // namespace firn
