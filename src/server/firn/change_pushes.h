// SPDX-License-Identifier: Apache-2.0
//
// One page of the change feed, on its way to the calls of Follow. Each change is encoded once,
// however many calls get it. Their responses share the memory of large ones. Not thread-safe.
#pragma once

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
  using Share = std::vector<std::uint32_t>;  // The changes that one call gets.

  // Call it for each change of the page. The change must stay valid until the calls of AddTo end.
  void Begin(const FoundChange& change);
  // Adds the part of that change that is in the span. Returns false if there is none.
  bool AddTo(Share& share, const std::optional<Span>& span);

  // These two require the whole page, and a share that is not empty. The first is false if the page
  // lacks the end of the share's last commit, or if the share has the drop of a keyspace.
  bool CanPush(const Share& share) const;
  rpc::Rope ResponseWith(const Share& share, std::uint64_t revision,
                         std::uint64_t cluster_id) const;

 private:
  struct Encoded {
    std::shared_ptr<const std::string> fields;  // Of a Change, except for ends_commit.
    std::size_t commit;
    bool drops_keyspace;
  };

  std::uint32_t Encode(const Span& span);

  std::vector<Encoded> encoded_;
  const FoundChange* current_ = nullptr;
  std::optional<std::uint32_t> whole_;  // The current change, once a call has needed all of it.
  std::size_t commit_ = 0;              // That of the current change.
  std::size_t ended_commits_ = 0;
};

}  // namespace firn::server
