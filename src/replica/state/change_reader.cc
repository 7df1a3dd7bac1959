// SPDX-License-Identifier: Apache-2.0
#include "replica/state/change_reader.h"

#include <memory>
#include <string>
#include <utility>

#include "base/check.h"
#include "replica/state/change_rows.h"
#include "replica/state/recent_changes.h"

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
    if (row.previous > revision_) {
      return std::optional(EndAtGap());
    }
    for (std::size_t i = 0; i < row.revisions.size(); ++i) {
      FoundChange change{.revision = row.revisions[i],
                         .time = row.time,
                         .mutation = row.commit.mutations[i],
                         .ends_commit = row.ends_commit && i + 1 == row.revisions.size(),
                         .drops_keyspace = row.drops_keyspace};
      if (const std::uint32_t number = change.mutation.span.keyspace; number != kDefaultKeyspace) {
        change.keyspace_name = row.commit.keyspaces.at(number);
      }
      if (const std::optional<ChangePage> page = AddChange(change, bytes)) {
        return page;
      }
    }
    return NoteScanned(value.size());
  }

  // The same for a block of recent changes.
  std::optional<ChangePage> AddBlock(const ChangeBlock& block) {
    for (ChangeBlockReader changes(block); !changes.done();) {
      const FoundChange* change = changes.Next();
      if (const auto page = change != nullptr ? AddChange(*change, block.bytes) : EndAtGap()) {
        return page;
      }
    }
    return NoteScanned(block.bytes->size());
  }

  ChangePage EndAtGap() {
    Release(false);
    return count_ > 0 ? EndEarly() : ChangePage{.loss = ChangePage::Loss::kMissed};
  }
  std::uint64_t revision() const { return revision_; }

 private:
  ChangePage EndEarly() const { return {.revision = revision_, .has_more = true}; }

  // The change points into `bytes`.
  std::optional<ChangePage> AddChange(const FoundChange& change,
                                      const std::shared_ptr<const std::string>& bytes) {
    if (change.revision <= revision_) {
      return std::nullopt;
    }
    if (DropsPredecessor(change)) {
      return EndAtGap();
    }
    if (const std::optional<FoundChange> matched = Match(change)) {
      Release(false);
      if (!Admit(*matched)) {
        return EndEarly();
      }
      held_ = matched;
      held_bytes_ = bytes;
    }
    revision_ = change.revision;
    if (change.ends_commit) {
      Release(true);
    }
    return std::nullopt;
  }

  std::optional<ChangePage> NoteScanned(std::size_t bytes) {
    scanned_bytes_ += bytes;
    return !held_ && scanned_bytes_ >= kScannedBytesMax ? std::optional(EndEarly()) : std::nullopt;
  }

  // A follower that opens its keyspace by name and resumes would otherwise miss this drop.
  bool DropsPredecessor(const FoundChange& change) const {
    return change.drops_keyspace && query_.span && change.keyspace_name == query_.keyspace_name &&
           change.mutation.span.keyspace < query_.span->keyspace;
  }

  std::optional<FoundChange> Match(const FoundChange& change) const {
    if (!query_.span) {
      return change;
    }
    const std::optional<Span> shared = Intersect(change.mutation.span, *query_.span);
    if (!shared || change.keyspace_name != query_.keyspace_name) {
      return std::nullopt;
    }
    FoundChange cut = change;
    cut.mutation.span = *shared;
    return cut;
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

bool MayReadRecent(const StoreView& view, const ChangeQuery& query) {
  return query.accepts_recent && view.recent_changes() != nullptr;
}

RecentChanges::Found FindRecent(const StoreView& view, const ChangeQuery& query,
                                std::uint64_t after) {
  return view.recent_changes()->FindBlocks(
      after, view.revision(),
      query.span ? MaskOfKeyspace(query.span->keyspace) : kAllKeyspacesMask);
}

ChangePage ReadRecent(const StoreView& view, const ChangeQuery& query,
                      const std::function<void(const FoundChange&)>& visit) {
  ChangePager pager(query, query.after, visit);
  for (std::uint64_t after = query.after;;) {
    const RecentChanges::Found found = FindRecent(view, query, after);
    if (found.is_lost) {
      return pager.EndAtGap();
    }
    for (const ChangeBlock& block : found.blocks) {
      if (const std::optional<ChangePage> page = pager.AddBlock(block)) {
        return *page;
      }
    }
    after = found.searched_up_to;
    if (after == view.revision()) {
      return {.revision = after};
    }
  }
}

}  // namespace

bool HasNoNewChanges(const StoreView& view, const ChangeQuery& query) {
  if (!MayReadRecent(view, query) || query.after > view.revision()) {
    return false;
  }
  const RecentChanges::Found found = FindRecent(view, query, query.after);
  return !found.is_lost && found.blocks.empty() && found.searched_up_to == view.revision();
}

Result<ChangePage> ReadChanges(const StoreView& view, const ChangeQuery& query,
                               const std::function<void(const FoundChange&)>& visit) {
  if (query.after > view.revision()) {
    return ChangePage{.loss = ChangePage::Loss::kFuture};
  }
  FIRN_TRY_ASSIGN(const DatabaseRow database, view.ReadDatabase());
  if (!database.keeps_changes()) {
    return MayReadRecent(view, query) ? ReadRecent(view, query, visit)
                                      : ChangePage{.loss = ChangePage::Loss::kNotKept};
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
