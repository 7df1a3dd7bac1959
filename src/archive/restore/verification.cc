// SPDX-License-Identifier: Apache-2.0
#include "archive/restore/verification.h"

#include <algorithm>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "archive/format/log_piece.h"
#include "archive/format/object_file.h"
#include "archive/restore/replay.h"
#include "archive/restore/run_chain.h"
#include "archive/setup/archive_setup.h"
#include "base/check.h"
#include "env/parallel.h"

namespace firn {
namespace {

class Verification {
 public:
  Verification(ArchiveStore& store, Scheduler& scheduler) : store_(store), scheduler_(scheduler) {}

  Result<ArchiveReport> Run() {
    FIRN_TRY_ASSIGN(const ArchiveManifest newest, ReadRestorableManifest(store_));
    FIRN_TRY_ASSIGN(const std::uint64_t log_end, FindLogEnd(store_, newest.base->pieces_end));
    const std::uint64_t first = std::max(newest.horizon, newest.runs.front().first_manifest);
    Damage manifests;
    FIRN_TRY(CheckEach(first, newest.number + 1, manifests,
                       [this](auto it) { return CheckManifest(it); }));
    const std::vector<ArchivedFile> files = NamedTables();
    Damage tables;
    FIRN_TRY(CheckEach(0, files.size(), tables, [&](auto it) { return CheckTable(files[it]); }));
    Damage pieces;
    FIRN_TRY(CheckEach(FirstPieceFrom(first), log_end, pieces,
                       [this](auto it) { return CheckPiece(it); }));
    if (!manifests.empty() || !tables.empty() || !pieces.empty()) {
      // What has expired during the check is no damage (I-A30).
      FIRN_TRY_ASSIGN(const ArchiveManifest current, ReadRestorableManifest(store_));
      NoteNeeds(current);
      manifests.erase(manifests.begin(), manifests.lower_bound(current.horizon));
      pieces.erase(pieces.begin(), pieces.lower_bound(FirstPieceFrom(current.horizon)));
      std::erase_if(tables, [&](const auto& it) {
        return LastManifestWith(files[it.first]) < current.horizon;
      });
    }
    ArchiveStatus counts;
    store_.AddCounts(counts);
    ArchiveReport report;
    report.objects = checked_objects_;
    report.bytes = counts.bytes_downloaded;
    for (const Damage* damage : {&manifests, &tables, &pieces}) {
      for (const auto& [number, error] : *damage) {
        report.damage.push_back(error);
      }
    }
    std::ranges::sort(report.damage, {}, &Error::context);
    return report;
  }

 private:
  // The key is the number of a manifest or piece, or the index of a table.
  using Damage = std::map<std::uint64_t, Error>;

  struct NamedTable {
    ArchivedFile file;
    std::uint64_t last_manifest = 0;
  };

  Result<void> CheckEach(std::uint64_t begin, std::uint64_t end, Damage& damage,
                         const std::function<Result<void>(std::uint64_t)>& check) {
    const std::uint64_t count = end - std::min(begin, end);
    checked_objects_ += count;
    return ForEachInParallel(scheduler_, kTransferLane.work, count,
                             [&](std::size_t index) -> Result<void> {
                               Result<void> checked = check(begin + index);
                               if (!HasDamage(checked)) {
                                 return checked;
                               }
                               MutexLock lock(mutex_);
                               damage.emplace(begin + index, std::move(checked).error());
                               return {};
                             });
  }

  void NoteNeeds(const ArchiveManifest& manifest) {
    MutexLock lock(mutex_);
    first_pieces_[manifest.number] = manifest.base->first_piece;
    for (const ArchivedFile& file : manifest.base->files) {
      NamedTable& table = tables_.try_emplace(file.object, NamedTable{file}).first->second;
      table.last_manifest = std::max(table.last_manifest, manifest.number);
    }
  }

  std::vector<ArchivedFile> NamedTables() {
    MutexLock lock(mutex_);
    std::vector<ArchivedFile> files;
    files.reserve(tables_.size());
    for (const auto& [object, table] : tables_) {
      files.push_back(table.file);
    }
    return files;
  }

  std::uint64_t LastManifestWith(const ArchivedFile& file) {
    MutexLock lock(mutex_);
    return tables_.at(file.object).last_manifest;
  }

  // The first piece that any intact manifest from that one on needs.
  std::uint64_t FirstPieceFrom(std::uint64_t manifest) {
    MutexLock lock(mutex_);
    std::uint64_t first = UINT64_MAX;
    for (auto it = first_pieces_.lower_bound(manifest); it != first_pieces_.end(); ++it) {
      first = std::min(first, it->second);
    }
    return first;
  }

  Result<void> CheckManifest(std::uint64_t number) {
    FIRN_TRY_ASSIGN(const ArchiveManifest manifest, ReadManifestWithBase(store_, number));
    FIRN_TRY(DecodeTree(store_, manifest));
    NoteNeeds(manifest);
    return {};
  }

  Result<void> CheckTable(const ArchivedFile& file) {
    constexpr std::uint64_t kWindowBytes = 4 << 20;
    const ObjectFile object(store_, file, kWindowBytes);
    const Result<void> checked = CheckTableFile(InputOf(file, object));
    return checked ? checked : object.Locate(checked.error());
  }

  Result<void> CheckPiece(std::uint64_t number) {
    FIRN_TRY_ASSIGN(const std::string bytes, store_.Get(PieceObject(number)));
    const Result<void> visited = CheckWholePiece(bytes, number);
    return visited ? Result<void>() : store_.At(PieceObject(number), visited.error());
  }

  ArchiveStore& store_;
  Scheduler& scheduler_;
  std::uint64_t checked_objects_ = 0;
  Mutex mutex_;
  std::map<std::string, NamedTable> tables_ FIRN_GUARDED_BY(mutex_);             // By object.
  std::map<std::uint64_t, std::uint64_t> first_pieces_ FIRN_GUARDED_BY(mutex_);  // By manifest.
};

}  // namespace

Result<ArchiveReport> VerifyObjects(ArchiveStore& store, Scheduler& scheduler) {
  return Verification(store, scheduler).Run();
}

}  // namespace firn
