// SPDX-License-Identifier: Apache-2.0
// Keeps a copy of some keys by following the change feed, with each page from a random member. Once
// it has caught up, the copy must equal the store: values, revisions and expiry.
#pragma once

#include <cstdint>
#include <optional>

#include "base/random.h"
#include "replica/state/change_reader.h"
#include "simulation/database_context.h"

namespace firn::simulation {

class ChangeFollower {
 public:
  // Without a span, it follows all keyspaces. In a run that keeps no changes, it follows recent
  // ones.
  ChangeFollower(DatabaseContext& context, std::uint64_t seed, std::optional<Span> span)
      : context_(context),
        random_(seed),
        span_(span),
        accepts_recent_(!context.must_enable_changes) {}

  void Step();
  void CatchUpAndCompare(TestReplica& node);

 private:
  // Returns whether more pages follow.
  Result<bool> ReadPage(const StoreView& view, bool compares);
  void Apply(const FoundChange& change);
  Result<SeenRows> RowsIn(const StoreView& view);

  DatabaseContext& context_;
  Random random_;
  const std::optional<Span> span_;
  const bool accepts_recent_;
  SeenRows rows_;
  std::uint64_t revision_ = 0;
  UnixTime time_{0};  // No unread change is older.
  bool is_inside_commit_ = false;
};

}  // namespace firn::simulation
