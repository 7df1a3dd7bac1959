// SPDX-License-Identifier: Apache-2.0
//
// One page of the change feed, on its way to the calls of Follow. Each change is encoded once,
// however many calls get it. Their responses share the memory of large ones. Not thread-safe.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "replica/state/change_reader.h"
#include "rpc/rope.h"

namespace firn::server {

class ChangePushes {
 public:
  // The changes that one call gets.
  struct Share {
    std::vector<std::uint32_t> changes{};
    bool needs_own_read = false;  // It has a range that must be cut, or the drop of a keyspace.

    bool empty() const { return changes.empty() && !needs_own_read; }
  };

  // Bounds the memory of the shares, if all calls get every change.
  static std::size_t ChangesPerPageMax(std::size_t calls) {
    constexpr std::size_t kSharedChangesMax = std::size_t{1} << 20;
    return kSharedChangesMax / std::max<std::size_t>(calls, 1);
  }

  // Call it for each change of the page. The change must stay valid until the calls of AddTo end.
  void Begin(const FoundChange& change);
  // Adds that change if it touches the span.
  void AddTo(Share& share, const std::optional<Span>& span);
  // Call it after the last change. Returns where the next page begins. A commit whose end the
  // page lacks is left to the next page, unless it fills this one.
  std::uint64_t Finish(std::uint64_t page_revision);

  // Removes the changes that are left to the next page. Returns false if the rest cannot be pushed.
  bool Trim(Share& share) const;
  rpc::Rope ResponseWith(const Share& share, std::uint64_t cluster_id) const;

 private:
  struct Encoded {
    std::shared_ptr<const std::string> fields;  // Of a Change, except for ends_commit.
    std::size_t commit;
  };

  std::vector<Encoded> encoded_;
  const FoundChange* current_ = nullptr;
  bool is_current_encoded_ = false;
  std::size_t commit_ = 0;  // That of the current change.
  std::size_t ended_commits_ = 0;
  std::uint64_t revision_ = 0;  // The end of the last whole commit, and after Finish of the page.
};

}  // namespace firn::server
