// SPDX-License-Identifier: Apache-2.0
//
// The files of a database whose tables may be only in its archive. To the engine they all look
// local. Above the limit, archived tables leave the disk, least recently read first, even while
// they are open. Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "archive/archived_file.h"
#include "archive/cold_file.h"
#include "db/version/version.h"
#include "env/forwarding_file_system.h"
#include "env/repeating_task.h"

namespace firn {

class TieredFiles final : public ForwardingFileSystem {
 public:
  struct Setup {
    std::shared_ptr<FileSystem> files;
    std::string directory;
    std::shared_ptr<Scheduler> scheduler;
    std::shared_ptr<ArchiveStore> store;
    std::uint64_t local_bytes_max = 0;      // 0: no table leaves the disk.
    std::uint64_t memory_budget_bytes = 0;  // Of the database. Reading ahead adds an eighth.
  };
  explicit TieredFiles(Setup setup);
  ~TieredFiles() override;

  // Those of `files` that the directory lacks become cold, and are read from `store`.
  void AddCold(const std::vector<ArchivedFile>& files, const std::shared_ptr<ArchiveStore>& store);
  // Called before a table is created. It may wait. Set it before the engine opens.
  void set_before_new_table(std::function<void()> call) { before_new_table_ = std::move(call); }

  // These change the directory, so they require its lock.
  // Deletes the caches of an earlier process, and the files that start with `prefix`.
  Result<void> DeleteLeftovers(std::string_view prefix);
  Result<void> DownloadAll();
  void FetchTailsSoon();
  void StopFetchingTails();
  void Evict();

  // Counts the tables of `version` as local, unless they are cold.
  void NoteTree(const Version& version);
  // Exactly these tables may leave the disk. The local record must list them.
  void NoteArchived(const std::vector<ArchivedFile>& files);
  std::vector<std::string> ArchivedObjects() const;

  // Whether the tables that are not archived take much of the limit.
  bool needs_upload() const;
  // Whether the local tables exceed their share, and an upload or Evict would help.
  bool is_over_limit() const;
  void AddUsage(ArchiveStatus& status) const;
  const std::string& directory() const { return setup_.directory; }

  Result<std::unique_ptr<ReadableFile>> OpenReadable(const std::string& path) override;
  // kUnsupported for a cold table, which the scrub then skips.
  Result<std::unique_ptr<ReadableFile>> OpenUncached(const std::string& path) override;
  Result<std::unique_ptr<AppendableFile>> CreateAppendable(const std::string& path) override;
  Result<void> Delete(const std::string& path) override;
  Result<std::vector<std::string>> List(const std::string& directory) override;

 private:
  class Entry;
  class Handle;
  struct Known {
    std::shared_ptr<Entry> entry;
    std::uint64_t bytes = 0;  // 0 until it is in a tree.
    std::optional<ArchivedFile> archived{};
    bool is_cold = false;
    bool is_live = false;  // In the newest tree.
  };
  struct Usage {
    std::uint64_t local = 0;  // Tables and tails.
    std::uint64_t evictable = 0;
    std::uint64_t unarchived = 0;
    std::uint64_t cold = 0;
  };

  // Returns nullopt unless `path` is a table of the directory.
  std::optional<std::string> TableAt(const std::string& path) const;
  Known& KnownAs(const std::string& name) FIRN_REQUIRES(mutex_);
  std::shared_ptr<const ColdFile> MakeCold(const ArchivedFile& file,
                                           const std::shared_ptr<ArchiveStore>& store);
  std::vector<std::shared_ptr<Entry>> ColdEntries() const FIRN_EXCLUDES(mutex_);
  Usage usage() const FIRN_EXCLUDES(mutex_);
  std::uint64_t TableBytesMax() const { return setup_.local_bytes_max / 4 * 3; }
  Result<void> EvictTable(const ArchivedFile& file) FIRN_REQUIRES(moving_) FIRN_EXCLUDES(mutex_);
  Result<void> Download(Entry& entry);
  void FetchTails();

  const Setup setup_;
  const std::shared_ptr<ColdContext> context_;
  const std::shared_ptr<std::atomic<std::uint64_t>> reads_ =
      std::make_shared<std::atomic<std::uint64_t>>(0);
  std::function<void()> before_new_table_;
  std::atomic<std::uint64_t> last_cold_id_{0};
  std::atomic<bool> is_stopping_{false};
  RepeatingTask tails_task_;

  Mutex moving_;  // Held while a table is evicted or deleted. Taken before mutex_.
  mutable Mutex mutex_;
  std::map<std::string, Known, std::less<>> known_ FIRN_GUARDED_BY(mutex_);  // By name.
};

}  // namespace firn
