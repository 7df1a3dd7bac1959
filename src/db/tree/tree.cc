// SPDX-License-Identifier: Apache-2.0
#include "db/tree/tree.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <unordered_map>
#include <unordered_set>
#include <utility>

#include "base/check.h"
#include "base/epoch.h"
#include "db/version/blob_liveness.h"
#include "db/version/damage.h"

namespace firn {
namespace {

using OpenTables = std::unordered_map<TableNumber, OpenTable>;

// A flush and a compaction may both plan to remove the same empty table.
VersionEdit WithoutStaleRemovals(VersionEdit edit, const Version& version) {
  std::erase_if(edit.removed, [&version](const VersionEdit::Removed& removed) {
    return removed.may_be_gone &&
           std::ranges::none_of(version.empty_tables(), [&removed](const auto& table) {
             return table->meta().name == removed.table;
           });
  });
  return edit;
}

// A compaction within level 0 adds a table there, and so does not count.
bool HasLevel0MovedDown(const Version& before, const Version& after) {
  return after.tables(0).size() < before.tables(0).size() &&
         std::ranges::all_of(
             after.tables(0),
             [&before](const auto& table) {
               return std::ranges::any_of(before.tables(0), [&table](const auto& earlier) {
                 return earlier->meta().name == table->meta().name;
               });
             });
}

// Returns the tables that the edit removes. Those that it also adds are moves.
std::unordered_set<TableNumber> Removed(const VersionEdit& edit) {
  std::unordered_set<TableNumber> numbers;
  for (const VersionEdit::Removed& removed : edit.removed) {
    numbers.insert(removed.table.number);
  }
  return numbers;
}

// Opens new tables eagerly. Otherwise the first read would wait for index and filter, ten times the
// latency of a block. On failure, the first reader retries and reports the error.
OpenTables OpenAhead(const TableDirectory& tables, const VersionEdit& edit, CacheWarmers& warmers) {
  const std::unordered_set<TableNumber> moved = Removed(edit);
  OpenTables opened;
  for (const VersionEdit::Added& added : edit.added) {
    if (moved.contains(added.table.name.number) || added.table.empty()) {
      continue;
    }
    if (auto table = tables.OpenForReads(added.table.name)) {
      // A bulk load may have cold tables, and writers wait while it is installed (I-A14).
      if (table->whole != nullptr && tables.PlaceOf(added.table.name) != TablePlace::kCold) {
        CacheWarmer& warmer = added.table.name.is_blob_file() ? warmers.blob_files : warmers.tables;
        warmer.MaybeWarm(*table->whole);
      }
      opened.emplace(added.table.name.number, *std::move(table));
    }
  }
  return opened;
}

void HandOver(OpenTables opened, const Version& version) {
  const auto adopt = [&opened](const TableFile& file) {
    if (auto found = opened.extract(file.meta().name.number)) {
      static_cast<void>(file.Adopt(std::move(found.mapped())));
    }
  };
  for (int level = 0; level <= version.deepest_level() && !opened.empty(); ++level) {
    for (const auto& file : version.tables(level)) {
      adopt(*file);
    }
  }
  for (const BlobFile& blob : version.blob_files()) {
    adopt(*blob.file);
  }
}

// Whether a range delete has been flushed since a bulk load was checked against the tree.
bool HasMissedRangeDelete(const TreeChange& change, const Version& version) {
  return change.ingested_at && std::ranges::any_of(change.edit.added, [&](const auto& added) {
           return !added.table.name.is_blob_file() &&
                  added.table.MayBeHiddenBy(version.newest_range_tombstone());
         });
}

}  // namespace

Tree::Tree(const EngineSetup& setup, Dependencies uses, Start start)
    : setup_(setup),
      uses_(std::move(uses)),
      tables_(std::move(start.tables)),
      versions_(std::move(start.versions)),
      view_(std::make_unique<CurrentView>(std::move(start.view), start.lock)) {
  versions_->version()->ForEachTable(
      [this](int, const TableMeta& table) { NoteLostBlocks(table, {}); });
}

Tree::~Tree() {
  view_.reset();
  CollectEpochs();
}

void Tree::Freeze(FrozenMemtable frozen, std::shared_ptr<Memtable> active) {
  view_->Change([&](View& view) {
    view.frozen_newest_first.insert(view.frozen_newest_first.begin(), std::move(frozen));
    view.active = std::move(active);
  });
  setup_.housekeeping->Wake();
}

Result<bool> Tree::Install(const TreeChange& change) {
  OpenTables opened =
      OpenAhead(*tables_, change.edit, warmers_);  // Before blocking other installs.
  for (const VersionEdit::Added& added : change.edit.added) {
    NoteLostBlocks(added.table, change.edit.removed);
  }
  {
    MutexLock lock(mutex_);
    const bool is_flush = change.drops_oldest_frozen;
    is_flush_waiting_ = is_flush_waiting_ || is_flush;
    setup_.scheduler().Wait(mutex_, free_, [this, is_flush]() FIRN_REQUIRES(mutex_) {
      return !installing_ && (is_flush || !is_flush_waiting_);
    });
    is_flush_waiting_ = false;
    if (refuses_installs_) {
      return Error{ErrorCode::kClosed, "the database is closed"};
    }
    installing_ = true;
  }
  const std::shared_ptr<const Version> before = versions_->version();
  VersionEdit edit = WithoutStaleRemovals(change.edit, *before);
  for (const TableName& unused : DropUnreferencedBlobFiles(edit, *before)) {
    tables_->DeleteLater(unused);
  }
  Result<bool> installed = true;
  // Readers in other processes must not see a bulk load that may yet be rolled back.
  if (HasMissedRangeDelete(change, *before)) {
    installed = false;
  } else if (Result<void> logged =
                 change.ingested_at ? versions_->Append(edit) : versions_->Log(edit);
             logged) {
    HandOver(std::move(opened), *versions_->version());
    installed = Publish(change, edit, *before);
  } else {
    installed = logged.error();
    if (logged.error().code == ErrorCode::kNoSpace) {
      DeleteOutputs(edit);
    } else {
      uses_.background_error.Stop(logged.error());
    }
  }
  MutexLock lock(mutex_);
  installing_ = false;
  free_.NotifyAll();
  return installed;
}

void Tree::StoreTime() {
  if (!versions_->IsStoredTimeOutdated() || uses_.background_error.stopped()) {
    return;
  }
  {
    MutexLock lock(mutex_);
    if (installing_ || refuses_installs_) {
      return;
    }
    installing_ = true;
  }
  if (const Result<void> written = versions_->Announce(); !written) {
    uses_.background_error.Stop(written.error());
  }
  MutexLock lock(mutex_);
  installing_ = false;
  free_.NotifyAll();
}

void Tree::RefuseInstalls() {
  MutexLock lock(mutex_);
  refuses_installs_ = true;
  setup_.scheduler().Wait(mutex_, free_, [this]() FIRN_REQUIRES(mutex_) { return !installing_; });
}

Result<bool> Tree::Publish(const TreeChange& change, const VersionEdit& edit,
                           const Version& before) {
  const auto publish = [&] {
    view_->Change([&](View& view) {
      view.version = versions_->version();
      if (change.ingested_at) {  // A bulk load fills ranges that later scans may have found empty.
        view.skip_cache = std::make_shared<TombstoneSkipCache>();
        ++view.bulk_loads;
      }
      if (HasLevel0MovedDown(before, *view.version)) {
        view.scan_counters = std::make_shared<ScanCounters>();
      }
      view.oldest_readable = std::max(view.oldest_readable, change.oldest_readable);
      if (change.drops_oldest_frozen) {
        view.frozen_newest_first.pop_back();
        ++view.flushed_memtables;
      }
    });
    // Writes are paused. No snapshot gets the load with the old sequence, or the new one without.
    if (change.ingested_at && edit.last_sequence) {
      uses_.snapshots.latest_sequence().store(edit.last_sequence->value, std::memory_order_release);
      uses_.snapshots.watchers().WakeAll();
    }
  };
  if (!change.ingested_at) {
    publish();
  } else if (!uses_.snapshots.PublishIfNoSnapshotSince(*change.ingested_at, publish)) {
    VersionEdit reverse;
    for (const VersionEdit::Added& added : edit.added) {
      reverse.removed.push_back({.level = added.level, .table = added.table.name});
    }
    if (Result<void> logged = versions_->Log(reverse); !logged) {
      uses_.background_error.Stop(logged.error());  // The next change would publish the edit.
      return std::move(logged).error();
    }
    return false;
  } else if (Result<void> announced = versions_->Announce(); !announced) {
    uses_.background_error.Stop(announced.error());
    return std::move(announced).error();
  }
  MarkRemoved(before, edit);
  if (setup_.environment.after_change) {
    setup_.environment.after_change(*versions_->version(), edit);
  }
  uses_.after_install(change);
  setup_.housekeeping->Wake();
  return true;
}

Result<std::shared_ptr<const Version>> Tree::VersionAfter(VersionEdit edit) {
  for (const VersionEdit::Added& added : edit.added) {
    NoteLostBlocks(added.table, {});
  }
  return version()->Apply(std::move(edit), tables_);
}

void Tree::Replace(std::shared_ptr<const Version> version, std::vector<FrozenMemtable> frozen,
                   std::shared_ptr<Memtable> active, SequenceNumber sequence) {
  view_->Change([&](View& view) {
    view.version = std::move(version);
    view.frozen_newest_first = std::move(frozen);
    view.active = std::move(active);
    view.oldest_readable = sequence;
    view.skip_cache = std::make_shared<TombstoneSkipCache>();  // There may have been a bulk load.
  });
}

void Tree::SetFollowError(const std::optional<Error>& error) {
  view_->Change([&](View& view) {
    view.follow_error = error ? std::make_shared<const Error>(*error) : nullptr;
  });
}

SequenceNumber Tree::ReadableSequence() const {
  const SequenceNumber latest = uses_.snapshots.latest();
  const EpochGuard guard;
  return std::max(latest, view_->Peek()->oldest_readable);
}

void Tree::NoteLostBlocks(const TableMeta& table,
                          const std::vector<VersionEdit::Removed>& replaced) {
  if (!HoldsLostBlocks(table.properties)) {
    return;
  }
  std::string text = PathOf(table.name) + ": stands in for blocks that were lost to corruption";
  for (const VersionEdit::Removed& removed : replaced) {
    if (const std::optional<Error> found = damage().OfTable(removed.table.number)) {
      text += ": " + found->context;
    }
  }
  damage().NoteTable(table.name.number, {ErrorCode::kCorruption, std::move(text)});
}

void Tree::MarkRemoved(const Version& before, const VersionEdit& edit) {
  std::unordered_set<TableNumber> gone = Removed(edit);
  for (const VersionEdit::Added& added : edit.added) {
    gone.erase(added.table.name.number);  // Moved, not gone.
  }
  auto mark = [&gone](const TableList& tables) {
    for (const auto& table : tables) {
      if (gone.contains(table->meta().name.number)) {
        table->MarkRemoved();
      }
    }
  };
  mark(before.empty_tables());
  for (int level = 0; level < kLevelCount; ++level) {
    mark(before.tables(level));
  }
  for (const VersionEdit::Removed& removed : edit.removed) {
    if (removed.table.is_blob_file()) {
      before.blobs().Find(removed.table.blob)->file->MarkRemoved();
    }
  }
}

// The edit was not committed, so these files are unreferenced.
void Tree::DeleteOutputs(const VersionEdit& edit) {
  const std::unordered_set<TableNumber> moved = Removed(edit);
  for (const VersionEdit::Added& added : edit.added) {
    if (!moved.contains(added.table.name.number)) {
      static_cast<void>(tables_->Delete(added.table.name));
    }
  }
}

void Tree::DeleteRemoved() {
  static_cast<void>(tables_->DeleteNoted());
  if (tables_->refused() == 0 || !deletion_backoff_.IsDue(setup_.Now())) {
    return;
  }
  if (tables_->DeleteRefused()) {
    deletion_backoff_.NoteSuccess();
  } else {
    deletion_backoff_.NoteFailure(setup_.Now(), 0);
  }
}

TableOutput::Setup Tree::output_setup() const {
  constexpr std::size_t kCompressionShare = 32;
  return {.files = setup_.files(),
          .tables = *tables_,
          .versions = *versions_,
          .options = setup_.options,
          .codecs = setup_.codecs.get(),
          .seed = setup_.environment.seed,
          .now = setup_.UnixNow(),
          .separates_values = setup_.environment.separates_values,
          .help = {.scheduler = &setup_.scheduler(),

                   .memory_bytes = setup_.options.memory_budget_bytes / kCompressionShare}};
}

Result<BlobSet> Tree::BlobSetOf(const std::vector<TableMeta>& files) const {
  VersionEdit edit;
  for (const TableMeta& file : files) {
    edit.added.push_back({.level = 0, .table = file});
  }
  return BlobSet().After(edit, {}, tables_);
}

// The next open deletes any files that remain.
void Tree::Unlock() {
  static_cast<void>(tables_->DeleteRefused());
  view_->Unlock();
}

}  // namespace firn
