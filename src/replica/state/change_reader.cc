// SPDX-License-Identifier: Apache-2.0
#include "replica/state/change_reader.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "base/check.h"
#include "replica/state/change_rows.h"

namespace firn {
namespace {

// A page ends after this much of the feed, even if nothing was in its span.
constexpr std::size_t kScannedBytesMax = std::size_t{8} << 20;
constexpr std::size_t kFoundChangeBytes = 48;

// Holds each change back until it knows whether another one of the same commit follows.
class ChangePager {
 public:
  ChangePager(const ChangeQuery& query, std::uint64_t after,
              const std::function<void(const FoundChange&)>& visit)
      : query_(query), visit_(visit), revision_(after) {}

  // Returns the page if it ends in or before this row.
  Result<std::optional<ChangePage>> AddRow(std::string_view value) {
    const auto bytes = std::make_shared<const std::string>(value);
    FIRN_TRY_ASSIGN(const ChangeRow row, DecodeChangeRow(*bytes));
    if (row.previous > revision_ || DropsPredecessor(row)) {
      return std::optional(EndAtGap());
    }
    for (std::size_t i = 0; i < row.revisions.size(); ++i) {
      if (row.revisions[i] <= revision_) {
        continue;
      }
      if (const std::optional<FoundChange> change = Match(row, i)) {
        Release(false);
        if (!Admit(*change)) {
          return std::optional(EndEarly());
        }
        held_ = change;
        held_bytes_ = bytes;
      }
      revision_ = row.revisions[i];
    }
    scanned_bytes_ += value.size();
    if (row.ends_commit) {
      Release(true);
    }
    return !held_ && scanned_bytes_ >= kScannedBytesMax ? std::optional(EndEarly()) : std::nullopt;
  }

  ChangePage EndAtGap() {
    Release(false);
    return count_ > 0 ? EndEarly() : ChangePage{.loss = ChangePage::Loss::kMissed};
  }
  std::uint64_t revision() const { return revision_; }

 private:
  ChangePage EndEarly() const { return {.revision = revision_, .has_more = true}; }

  // A follower that opens its keyspace by name and resumes would otherwise miss this drop.
  bool DropsPredecessor(const ChangeRow& row) const {
    return row.drops_keyspace && query_.span &&
           std::ranges::any_of(row.commit.keyspaces, [this](const auto& dropped) {
             return dropped.second == query_.keyspace_name && dropped.first < query_.span->keyspace;
           });
  }

  std::optional<FoundChange> Match(const ChangeRow& row, std::size_t index) const {
    FoundChange change{.revision = row.revisions[index],
                       .time = row.time,
                       .mutation = row.commit.mutations[index],
                       .drops_keyspace = row.drops_keyspace};
    Span& span = change.mutation.span;
    if (span.keyspace != kDefaultKeyspace) {
      change.keyspace_name = row.commit.keyspaces.at(span.keyspace);
    }
    if (query_.span) {
      const std::optional<Span> shared = Intersect(span, *query_.span);
      if (!shared || change.keyspace_name != query_.keyspace_name) {
        return std::nullopt;
      }
      span = *shared;
    }
    return change;
  }

  bool Admit(const FoundChange& change) {
    const Span& span = change.mutation.span;
    bytes_ += kFoundChangeBytes + change.keyspace_name.size() + span.start.size() +
              span.end.value_or("").size() + change.mutation.value.size();
    ++count_;
    return count_ == 1 || (count_ <= query_.count_max && bytes_ <= query_.bytes_max);
  }

  void Release(bool ends_commit) {
    if (std::optional<FoundChange> change = std::exchange(held_, std::nullopt)) {
      change->ends_commit = ends_commit;
      visit_(*change);
    }
  }

  const ChangeQuery& query_;
  const std::function<void(const FoundChange&)>& visit_;
  std::uint64_t revision_;  // All changes up to it have been seen.
  std::size_t count_ = 0;
  std::size_t bytes_ = 0;
  std::size_t scanned_bytes_ = 0;
  std::optional<FoundChange> held_;
  std::shared_ptr<const std::string> held_bytes_;
};

}  // namespace

Result<ChangePage> ReadChanges(const StoreView& view, const ChangeQuery& query,
                               const std::function<void(const FoundChange&)>& visit) {
  if (query.after > view.revision()) {
    return ChangePage{.loss = ChangePage::Loss::kFuture};
  }
  FIRN_TRY_ASSIGN(const DatabaseRow database, view.ReadDatabase());
  if (!database.keeps_changes()) {
    return ChangePage{.loss = ChangePage::Loss::kNotKept};
  }
  // A follower at revision 0 has an empty copy.
  const std::uint64_t after = query.after == 0 ? database.empty_at : query.after;
  ChangePager pager(query, after, visit);
  if (after < database.last_change) {
    ScanOptions options;
    options.lower = ChangeRowKey(after + 1);
    options.upper = ChangeRowKey(database.last_change + 1);
    options.snapshot = &view.snapshot();
    Iterator rows = view.engine().NewIterator(options);
    for (rows.SeekToFirst(); rows.valid(); rows.Next()) {
      FIRN_TRY_ASSIGN(const std::optional<ChangePage> page, pager.AddRow(rows.value()));
      if (page) {
        return *page;
      }
    }
    FIRN_TRY(rows.status());
  }
  return pager.revision() < database.last_change ? pager.EndAtGap()
                                                 : ChangePage{.revision = view.revision()};
}

}  // namespace firn
