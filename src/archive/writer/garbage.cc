// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/garbage.h"

#include <algorithm>
#include <utility>

#include "archive/format/frames.h"
#include "archive/format/log_piece.h"
#include "archive/format/object_list.h"
#include "archive/setup/archive_setup.h"
#include "base/check.h"
#include "env/parallel.h"

namespace firn {
namespace {

// The names after `after` and before `end`.
struct NameRange {
  std::string_view prefix;
  std::string after;
  std::string end;
};

// Works page by page, and stops listing at the end of the range.
Result<void> DeleteUnused(ArchiveStore& store, Scheduler& scheduler, const Collection& collection,
                          NameRange range) {
  constexpr std::size_t kPageObjects = 1000;
  for (bool has_more = true; has_more;) {
    FIRN_TRY_ASSIGN(std::vector<ObjectInfo> page,
                    store.List(range.prefix, range.after, kPageObjects));
    has_more = page.size() == kPageObjects && page.back().name < range.end;
    range.after = has_more ? page.back().name : "";
    std::erase_if(page, [&](const ObjectInfo& object) {
      return object.name >= range.end || std::ranges::binary_search(collection.in_use, object.name);
    });
    FIRN_TRY(ForEachInParallel(scheduler, kTransferLane.work, page.size(),
                               [&](std::size_t index) -> Result<void> {
                                 FIRN_TRY(collection.proceed());
                                 return store.Delete(page[index].name);
                               }));
  }
  return {};
}

// Loans are read from the store, because a member may have lost its directory since (I-A33).
Result<void> AddLentObjects(ArchiveStore& store, std::vector<std::string>& in_use) {
  FIRN_TRY_ASSIGN(const std::vector<ObjectInfo> loans, store.List(kLoanPrefix));
  for (const ObjectInfo& object : loans) {
    FIRN_TRY_ASSIGN(const ObjectList loan, ReadLoan(store, object.name));
    for (const ArchivedFile& file : loan.files) {
      in_use.push_back(file.object);
    }
  }
  return {};
}

}  // namespace

GarbageCollector::GarbageCollector(const ArchiveSetup& setup, ArchiveStore& store)
    : setup_(setup), store_(store), clock_(setup.scheduler->clock()) {}

bool GarbageCollector::IsDue(const ArchiveManifest& committed) const {
  return committed.horizon >= wanted_horizon_ && clock_.Now() >= due_at();
}

Result<bool> GarbageCollector::Run(Collection collection) {
  constexpr std::chrono::days kEndlessRetention{3650};
  if (!has_horizon_) {
    if (collection.committed.retention < kEndlessRetention) {
      FIRN_TRY(store_.Delete(PieceObject(0)));  // Finds a policy against deletes before it matters.
    }
    FIRN_TRY(FlushOldWrites(collection));
    FIRN_TRY_ASSIGN(wanted_horizon_, FindHorizon(collection));
    has_horizon_ = true;
  }
  if (collection.committed.horizon < wanted_horizon_) {
    return false;
  }
  FIRN_TRY(DeleteExpired(std::move(collection)));
  has_horizon_ = false;
  collected_at_ = clock_.Now();
  return true;
}

// Every base needs the log from its oldest unflushed write on, so that log never expires, and
// neither do the deleted values in it. ArchivePace::pieces_per_flush bounds this to five hours for
// a writer that logs once a minute. One that uploads rarely, or seldom runs, needs a bound in time.
Result<void> GarbageCollector::FlushOldWrites(const Collection& collection) {
  constexpr std::chrono::hours kUnflushedAgeMax{6};
  const ArchiveBase& base = *collection.committed.base;
  if (base.first_piece == base.pieces_end) {
    return {};
  }
  const Result<PieceHeader> oldest = ReadPieceHeader(store_, base.first_piece);
  if (HasDamage(oldest)) {
    return {};  // The proof reports and repairs that.
  }
  FIRN_TRY(oldest);
  if (std::chrono::abs(clock_.ExactUnixNow() - oldest->last.time) >= kUnflushedAgeMax) {
    collection.flush_soon();
  }
  return {};
}

// Returns the last manifest whose base was written before the retention began. The oldest moment of
// the retention is restored from that base.
Result<std::uint64_t> GarbageCollector::FindHorizon(const Collection& collection) {
  const ArchiveManifest& newest = collection.committed;
  if (setup_.retention_choice == RetentionChoice::kNone && newest.retention.count() == 0) {
    return newest.horizon;
  }
  FIRN_TRY_ASSIGN(const UnixTime now, collection.clock.ConfirmedNow());
  const UnixTime cutoff = now - newest.retention - setup_.pace.collection_interval;
  const std::uint64_t first = std::max(newest.horizon, newest.runs.front().first_manifest);
  FIRN_TRY_ASSIGN(
      const ArchiveManifest found,
      LastManifestWhere(store_, {.number = first}, collection.horizon_max,
                        [cutoff](const ArchiveBase& base) { return base.written_at <= cutoff; }));
  return found.number == first ? newest.horizon : found.number;
}

// An older table is needed only if the manifest at the horizon names it, or a later one revives it.
Result<void> GarbageCollector::DeleteExpired(Collection collection) {
  const std::uint64_t horizon = collection.committed.horizon;
  if (horizon == 0) {
    return {};
  }
  Result<ArchiveManifest> read = ReadManifestWithBase(store_, horizon);
  if (HasDamage(read)) {
    return {};  // The next horizon is an intact one.
  }
  FIRN_TRY_ASSIGN(const ArchiveManifest oldest, std::move(read));
  Scheduler& scheduler = *setup_.scheduler;
  for (const ArchivedFile& file : oldest.base->files) {
    collection.in_use.push_back(file.object);
  }
  for (const ArchiveManifest::Revived& revived : collection.committed.revived) {
    collection.in_use.push_back(revived.object);
  }
  FIRN_TRY(AddLentObjects(store_, collection.in_use));
  std::ranges::sort(collection.in_use);
  FIRN_TRY(DeleteUnused(store_, scheduler, collection,
                        {kTablesPrefix, "", std::string(kTablesPrefix) + SortableNumber(horizon)}));
  // The piece before the first stays, because it may be the last of the run.
  FIRN_TRY(DeleteUnused(store_, scheduler, collection,
                        {kLogPrefix, "", PieceObject(oldest.base->first_piece - 1)}));
  return DeleteUnused(store_, scheduler, collection,
                      {kManifestPrefix, ManifestObject(horizon), ManifestObject(0)});
}

}  // namespace firn
