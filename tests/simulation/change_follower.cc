// SPDX-License-Identifier: Apache-2.0
#include "simulation/change_follower.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace firn::simulation {

void ChangeFollower::Step() {
  if (TestReplica* node = random_.OneIn(12) ? context_.DrawNode(random_) : nullptr) {
    const StoreView view = node->replica().OpenView();
    if (const Result<bool> read = ReadPage(view, random_.OneIn(6)); !read) {
      context_.NoteFailedRead(*node, view, read.error());
      revision_ = 0;
    }
  }
}

void ChangeFollower::CatchUpAndCompare(TestReplica& node) {
  const StoreView view = node.replica().OpenView();
  while (ReadPage(view, true).value()) {
  }
}

Result<bool> ChangeFollower::ReadPage(const StoreView& view, bool compares) {
  // Without a revision it must copy the keys. Revision 0 would claim that its copy is empty.
  const ChangeQuery query{.after = std::max<std::uint64_t>(revision_, 1),
                          .span = span_,
                          .count_max = random_.OneIn(3) ? 2 : SIZE_MAX,
                          .accepts_recent = accepts_recent_};
  FIRN_TRY_ASSIGN(const ChangePage page,
                  ReadChanges(view, query, std::bind_front(&ChangeFollower::Apply, this)));
  if (page.loss == ChangePage::Loss::kMissed) {
    // A member loses its recent changes when it restarts.
    if (!accepts_recent_ && revision_ != 0 && view.wall_time() < time_ + kKeepChangesFor &&
        !context_.clocks.has_wrong_majority) {
      context_.violation("a follower has lost changes that must be kept");
    }
    context_.CountIf(revision_ != 0 && !accepts_recent_, "followers that start again");
    FIRN_TRY_ASSIGN(rows_, RowsIn(view));
    revision_ = view.revision();
    time_ = view.wall_time();
    is_inside_commit_ = false;
  }
  if (page.loss != ChangePage::Loss::kNone) {
    return false;
  }
  // An entry without writes advances only the time, and this member may not have it yet.
  const bool is_behind =
      std::exchange(revision_, page.revision) == view.revision() && view.wall_time() < time_;
  context_.CountIf(is_inside_commit_, "pages that end inside a commit");
  if (page.has_more || is_behind) {
    return page.has_more;
  }
  time_ = view.wall_time();
  std::erase_if(rows_, [this](const auto& row) { return row.second.expires <= time_; });
  if (compares) {
    ++context_
          .counts[accepts_recent_ ? "compared followers of recent changes" : "compared followers"];
    FIRN_TRY_ASSIGN(const SeenRows stored, RowsIn(view));
    if (rows_ != stored || is_inside_commit_) {
      context_.violation("a follower of changes differs from the store");
    }
  }
  return false;
}

void ChangeFollower::Apply(const FoundChange& change) {
  if (change.revision <= std::exchange(revision_, change.revision)) {
    context_.violation("a follower gets a change twice, or out of order");
  }
  is_inside_commit_ = !change.ends_commit;
  const Mutation& mutation = change.mutation;
  if (mutation.kind == Mutation::Kind::kDelete) {
    std::erase_if(rows_, [&](const auto& row) { return SpanContains(mutation.span, row.first); });
    return;
  }
  SeenRow& row = rows_[{mutation.span.keyspace, std::string(mutation.span.start)}];
  if (mutation.kind == Mutation::Kind::kPut || row.revision == 0 || row.expires <= change.time) {
    row = {.expires = mutation.expiry == Mutation::Expiry::kAt      ? mutation.time
                      : mutation.expiry == Mutation::Expiry::kAfter ? change.time + mutation.time
                                                                    : kNoExpiry};
  }
  row.value = ValueAfter(mutation, row.value);
  row.revision = change.revision;
}

Result<SeenRows> ChangeFollower::RowsIn(const StoreView& view) {
  FIRN_TRY_ASSIGN(SeenSpan all, ReadSpan(view, span_.value_or(Span{.is_range = true})));
  FIRN_TRY_ASSIGN(const KeyspaceNames others, span_ ? KeyspaceNames() : context_.KeyspacesIn(view));
  for (const auto& [number, name] : others) {
    FIRN_TRY_ASSIGN(SeenSpan more, ReadSpan(view, {.keyspace = number, .is_range = true}));
    all.rows.merge(more.rows);
  }
  return std::move(all.rows);
}

}  // namespace firn::simulation
