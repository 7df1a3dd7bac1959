// SPDX-License-Identifier: Apache-2.0
#include "archive/restore/archive_source.h"

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "archive/cold/archived_tables.h"
#include "archive/format/log_piece.h"
#include "archive/restore/archive_tail.h"
#include "archive/restore/replay.h"
#include "archive/restore/run_chain.h"
#include "base/check.h"
#include "db/directory/directory.h"
#include "env/forwarding_file_system.h"
#include "env/volatile_file_system.h"

namespace firn {
namespace {

class ArchiveSource final : public FollowSource {
 public:
  ArchiveSource(std::shared_ptr<ArchiveStore> store, std::shared_ptr<Scheduler> scheduler,
                std::shared_ptr<ArchivedTables> files)
      : store_(std::move(store)), scheduler_(std::move(scheduler)), files_(std::move(files)) {}

  std::shared_ptr<FileSystem> table_files() override { return files_->shared_disk(); }

  // Asking for the next manifest is cheaper than a list, but that may be deleted by now.
  Result<void> Refresh() override {
    constexpr std::chrono::minutes kListInterval{1};
    ForgetUnusedTables();
    const auto now = scheduler_->clock().Now();
    if (tree_ != nullptr && now - listed_at_ < kListInterval) {
      FIRN_TRY_ASSIGN(const auto next, store_->GetIfPresent(ManifestObject(manifest_.number + 1)));
      if (!next) {
        return {};
      }
    }
    FIRN_TRY_ASSIGN(const std::uint64_t number, FindNewestManifest(*store_));
    if (tree_ == nullptr || number != manifest_.number) {
      FIRN_TRY_ASSIGN(ArchiveManifest newest, ReadRestorableManifest(*store_));
      FIRN_TRY(Adopt(std::move(newest)));
    }
    listed_at_ = now;
    return {};
  }

  Result<std::shared_ptr<const VersionEdit>> ReadTree() override {
    FIRN_TRY(tree_ == nullptr ? Refresh() : Result<void>());
    return tree_;
  }

  TimeRecord time() const override { return tree_->time.value_or(TimeRecord::OfWallTime({})); }

  Result<TailChunk> ReadLog(SequenceNumber sequence) override {
    return tail_.Read(*manifest_.base, sequence);
  }

  Result<std::shared_ptr<const void>> Pin(const TableName& name) override {
    return tables_.at(Describe(name)).pin;
  }

 private:
  struct KnownTable {
    std::string object;
    std::shared_ptr<const void> pin = std::make_shared<char>();
    bool is_live = false;
  };

  Error Replaced() const {
    return {
        ErrorCode::kNotFound,
        store_->url() + ": continues with another history than this reader saw: open a new one"};
  }

  // An unlisted run keeps all writes of the archive, but the reader may have seen objects that are
  // lost. Only the run right after the reader's shows that, because later ones reuse the sequences.
  Result<void> CheckNextRun(std::uint64_t newest) {
    const ArchiveBase& base = *manifest_.base;
    FIRN_TRY_ASSIGN(const ArchiveManifest last,
                    LastManifestWhere(*store_, {.number = manifest_.number - 1}, newest - 1,
                                      [&base](const auto& it) { return it.run <= base.run; }));
    FIRN_TRY_ASSIGN(const auto next, OldestIntactManifest(*store_, last.number + 1, newest));
    FIRN_TRY_ASSIGN(const PieceHeader first, ReadPieceHeader(*store_, next.base->run));
    const bool is_open = next.epoch == next.base->run;
    if (first.last.sequence < tail_.newest() ||
        (is_open && first.last.sequence < base.point.sequence)) {
      return Replaced();
    }
    return {};
  }

  // A later run must descend from the tree that the reader has, and keep the writes that it saw.
  Result<void> CheckContinues(const ArchiveManifest& newest) {
    const ArchiveBase& base = *manifest_.base;
    if (newest.writer == manifest_.writer && newest.number >= manifest_.number) {
      return {};  // It may have replaced lost or damaged objects, but it has one history.
    }
    if (newest.database_id != manifest_.database_id || newest.number < manifest_.number ||
        newest.runs.front().id > base.run) {
      return Replaced();
    }
    for (const ArchiveManifest::Run& run : newest.runs) {
      if (run.id > base.run) {
        FIRN_TRY_ASSIGN(const PieceHeader first, ReadPieceHeader(*store_, run.id));
        if (run.origin < base.manifest || first.last.sequence < tail_.newest()) {
          return Replaced();
        }
      }
    }
    if (newest.base->run > base.run) {
      const Result<void> checked = CheckNextRun(newest.number);
      FIRN_TRY(HasDamage(checked) ? Result<void>() : checked);  // Its start may have expired.
    }
    for (const ArchivedFile& file : newest.base->files) {
      if (const auto known = tables_.find(file.name);
          known != tables_.end() && known->second.object != file.object) {
        return Replaced();
      }
    }
    return {};
  }

  Result<void> Adopt(ArchiveManifest newest) {
    FIRN_TRY(tree_ != nullptr ? CheckContinues(newest) : Result<void>());
    if (tree_ == nullptr || newest.base->manifest != manifest_.base->manifest) {
      FIRN_TRY_ASSIGN(VersionEdit tree, DecodeTree(*store_, newest));
      tree_ = std::make_shared<const VersionEdit>(std::move(tree));
    }
    manifest_ = std::move(newest);
    for (auto& [name, table] : tables_) {
      table.is_live = false;
    }
    std::vector<ArchivedFile> added;
    for (const ArchivedFile& file : manifest_.base->files) {
      const auto [known, is_new] = tables_.try_emplace(file.name, KnownTable{file.object});
      known->second.is_live = true;
      if (is_new || std::exchange(known->second.object, file.object) != file.object) {
        added.push_back(file);
      }
    }
    files_->AddRecorded(added, store_);
    files_->Evict();
    files_->StartFetching();
    return {};
  }

  void ForgetUnusedTables() {
    std::erase_if(tables_, [this](const auto& entry) {
      const auto& [name, table] = entry;
      return !table.is_live && table.pin.use_count() == 1 && files_->Delete(*ParseTableName(name));
    });
  }

  const std::shared_ptr<ArchiveStore> store_;
  const std::shared_ptr<Scheduler> scheduler_;
  const std::shared_ptr<ArchivedTables> files_;
  ArchiveTail tail_{*store_, *scheduler_};
  ArchiveManifest manifest_;
  std::shared_ptr<const VersionEdit> tree_;
  std::map<std::string, KnownTable> tables_;  // By name.
  std::chrono::nanoseconds listed_at_{0};
};

// Holds the lock of a cache directory until the last of its files is closed.
class CacheFiles final : public ForwardingFileSystem {
 public:
  CacheFiles(std::shared_ptr<FileSystem> files, std::unique_ptr<FileLock> lock)
      : ForwardingFileSystem(std::move(files)), lock_(std::move(lock)) {}

 private:
  const std::unique_ptr<FileLock> lock_;
};

Result<void> EnsureDirectory(FileSystem& files, const std::string& path) {
  Result<void> created = files.CreateDirectory(path);
  return created || created.error().code == ErrorCode::kAlreadyExists ? Result<void>() : created;
}

// Takes the first subdirectory that no other reader uses.
Result<void> ChooseCacheDirectory(ArchivedTables::Setup& setup) {
  FileSystem& files = *setup.files;
  const std::string root = files.CanonicalPath(setup.directory);
  FIRN_TRY(EnsureDirectory(files, root));
  for (std::uint64_t number = 1;; ++number) {
    setup.directory = JoinPath(root, "reader-" + std::to_string(number));
    FIRN_TRY(EnsureDirectory(files, setup.directory));
    Result<std::unique_ptr<FileLock>> lock = files.Lock(JoinPath(setup.directory, kLockFileName));
    if (lock) {
      setup.files = std::make_shared<CacheFiles>(setup.files, *std::move(lock));
      return {};
    }
    if (lock.error().code != ErrorCode::kBusy) {
      return std::move(lock).error();
    }
  }
}

}  // namespace

Result<Followed> FollowArchive(ArchiveSetup setup, const std::shared_ptr<FileSystem>& disk,
                               const Options& options, const ArchiveReaderOptions& reader_options) {
  if (reader_options.cache_bytes < (1 << 20)) {
    return Error{ErrorCode::kInvalidArgument, "option cache_bytes must be at least 1 MiB"};
  }
  FIRN_TRY(CompleteSetup(setup));
  const auto store = std::make_shared<ArchiveStore>(setup.options.store);
  const bool is_in_memory = reader_options.cache_directory.empty();
  ArchivedTables::Setup cache{
      .files = is_in_memory ? std::make_shared<VolatileFileSystem>() : disk,
      .directory = is_in_memory ? "archive" : reader_options.cache_directory,
      .scheduler = setup.scheduler,
      .store = store,
      .local_bytes_max = reader_options.cache_bytes,
      .memory_budget_bytes = options.memory_budget_bytes};
  FIRN_TRY(ChooseCacheDirectory(cache));
  const auto files = std::make_shared<ArchivedTables>(std::move(cache));
  FIRN_TRY(files->DeleteLeftovers(kArchiveFilePrefix));
  return Followed{.source = std::make_unique<ArchiveSource>(store, setup.scheduler, files),
                  .directory = files->directory(),
                  .tier = files};
}

}  // namespace firn
