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
    FIRN_TRY(CheckEach(first, newest.number + 1, [this](auto it) { return CheckManifest(it); }));
    std::vector<ArchivedFile> tables;
    std::uint64_t first_piece = 0;
    {
      MutexLock lock(mutex_);
      for (const auto& [object, file] : tables_) {
        tables.push_back(file);
      }
      first_piece = std::min(first_piece_, log_end);
    }
    FIRN_TRY(CheckEach(0, tables.size(), [&](auto index) { return CheckTable(tables[index]); }));
    FIRN_TRY(CheckEach(first_piece, log_end, [this](auto number) { return CheckPiece(number); }));
    ArchiveStatus counts;
    store_.AddCounts(counts);
    MutexLock lock(mutex_);
    report_.bytes = counts.bytes_downloaded;
    std::ranges::sort(report_.damage, {}, &Error::context);
    return std::move(report_);
  }

 private:
  Result<void> CheckEach(std::uint64_t begin, std::uint64_t end,
                         const std::function<Result<void>(std::uint64_t)>& check) {
    return ForEachInParallel(scheduler_, kTransferLane.work, end - std::min(begin, end),
                             [&](std::size_t index) -> Result<void> {
                               Result<void> checked = check(begin + index);
                               MutexLock lock(mutex_);
                               ++report_.objects;
                               if (checked || checked.error().code != ErrorCode::kCorruption) {
                                 return checked;
                               }
                               report_.damage.push_back(std::move(checked).error());
                               return {};
                             });
  }

  Result<void> CheckManifest(std::uint64_t number) {
    FIRN_TRY_ASSIGN(const ArchiveManifest manifest, ReadManifestWithBase(store_, number));
    FIRN_TRY(DecodeTree(store_, manifest));
    MutexLock lock(mutex_);
    first_piece_ = std::min(first_piece_, manifest.base->first_piece);
    for (const ArchivedFile& file : manifest.base->files) {
      tables_.try_emplace(file.object, file);
    }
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
  Mutex mutex_;
  ArchiveReport report_ FIRN_GUARDED_BY(mutex_);
  std::map<std::string, ArchivedFile> tables_ FIRN_GUARDED_BY(mutex_);  // By object.
  std::uint64_t first_piece_ FIRN_GUARDED_BY(mutex_) = UINT64_MAX;
};

}  // namespace

Result<ArchiveReport> VerifyObjects(ArchiveStore& store, Scheduler& scheduler) {
  return Verification(store, scheduler).Run();
}

}  // namespace firn
