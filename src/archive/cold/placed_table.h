// SPDX-License-Identifier: Apache-2.0
//
// One table or blob file of a database with an archive. Its readers share it, and keep reading
// while it is evicted, downloaded or healed. No mutex is held during a request to the store.
// Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "archive/cold/cold_file.h"
#include "archive/cold/read_tracker.h"
#include "archive/cold/table_object.h"
#include "base/mutex.h"
#include "db/version/table_tier.h"
#include "env/alarm.h"
#include "env/scheduler.h"

namespace firn {

// What the tables of a directory share.
struct PlaceContext {
  const std::shared_ptr<Scheduler> scheduler;
  const std::uint64_t local_bytes_max;  // 0 without a limit.
  Alarm tending{};  // Woken whenever a table may need Tend, or a review of the reads is due.
  std::atomic<bool> is_fetching{false};
  std::atomic<bool> is_stopping{false};
  std::atomic<std::uint64_t> reads{0};
  std::atomic<std::uint64_t> evicted_tables{0};
  // These three are set before the first read.
  std::shared_ptr<FileSystem> engine_files;
  std::shared_ptr<DamageRegistry> damage = std::make_shared<DamageRegistry>();
  std::function<void(const std::string& text)> on_healed{};
  ColdContext cold;
  ReadClock read_clock{local_bytes_max, cold.cache.chunk_bytes(), tending};

  bool has_limit() const { return local_bytes_max > 0; }
};

inline constexpr std::string_view kDownloadFilePrefix = "ARCHIVE-DOWNLOAD-";

class PlacedTable final : public ReadableFile {
 public:
  // How far the object can replace the local file.
  enum class Trust : std::uint8_t {
    kUploaded,  // It serves reads that fail locally.
    kRecorded,  // The local record lists it, so the local file may be replaced.
    kArchived,  // The writer also vouches for it, so the local file may be evicted.
  };
  struct Summary {
    std::uint64_t bytes = 0;  // 0 until it has an object or is in a tree.
    std::uint64_t tail_bytes = 0;
    std::uint64_t last_read = 0;  // The value of PlaceContext::reads at the last read.
    int level = 0;
    bool is_evicted = false;
    bool is_archived = false;
    bool is_evictable = false;
  };

  PlacedTable(std::shared_ptr<PlaceContext> context, const TableName& name);

  Result<std::size_t> Read(std::uint64_t offset, std::span<char> out) const override;
  Result<std::uint64_t> Size() const override;
  void WillRead(std::uint64_t offset, std::uint64_t length) const override;
  bool TryRead(std::uint64_t offset, std::span<char> out) const override;

  // See TableTier.
  TablePlace place() const;
  Result<void> FetchAgain(const Error& damage, const CheckedRead& read);
  bool Heal(const Error& damage);
  Result<void> Delete();

  void NoteInTree(int level, const TableMeta& meta);
  void SetObject(const ArchivedFile& file, const std::shared_ptr<ArchiveStore>& store, Trust trust);
  // Prevents eviction. The table stays recorded, because every later local record lists it while it
  // is live.
  void Distrust();
  // Makes the table cold, because the directory lacks its file. It must have an object.
  void NoteAbsent();
  // Returns whether the local file is gone.
  bool Evict();
  // Replaces the local file, if any, with the object. Must not run concurrently with Tend.
  Result<void> Download();
  // Rechecks a failed object, heals, and fetches what belongs on the disk. Calls must be
  // serialized.
  Result<void> Tend();

  bool needs_tending() const;
  std::optional<Error> failure() const;
  Summary summary() const;
  const ReadTracker& read_tracker() const { return read_tracker_; }
  std::shared_ptr<TableObject> object() const;  // May be null.

 private:
  struct Retry {
    Error error;
    std::chrono::nanoseconds since;
    std::chrono::nanoseconds due;
  };

  FileSystem& disk() const { return *context_->cold.disk; }
  std::shared_ptr<const ColdFile> cold() const FIRN_EXCLUDES(mutex_);
  Result<std::shared_ptr<const ReadableFile>> Source() const FIRN_EXCLUDES(mutex_);
  template <typename Value, typename Call>
  Result<Value> UseSource(const Call& call) const;
  Result<void> DeleteIfPresent(const std::string& path) const;
  void Touch() const;
  void NoteRead(std::uint64_t offset, std::uint64_t bytes) const;
  void UpdateBodyBytes() FIRN_REQUIRES(mutex_);
  void SetCold(std::shared_ptr<const ColdFile> cold) FIRN_REQUIRES(moving_) FIRN_EXCLUDES(mutex_);
  std::shared_ptr<const ColdFile> MakeCold() const FIRN_EXCLUDES(mutex_);
  void ReportDamage() FIRN_EXCLUDES(mutex_);
  void ForgetDamage() FIRN_EXCLUDES(mutex_);
  Result<void> DownloadTo(const std::string& path, TableObject& object) const;
  Result<void> ReplaceWith(const std::string& path) FIRN_EXCLUDES(moving_, mutex_);
  Result<void> CheckRecorded() const FIRN_EXCLUDES(mutex_);
  bool IsLocalFileIntact() const;
  Result<void> HealNow(const Error& damage);
  Result<void> TendNow();

  const std::shared_ptr<PlaceContext> context_;
  const TableName name_;
  const std::string path_;
  mutable std::atomic<std::uint64_t> last_read_{0};
  mutable ReadTracker read_tracker_{context_->read_clock};
  // Only reads below this offset count, because the tail stays on the disk anyway. It is 0 until
  // the table is in a tree, so that opening the table does not count either.
  std::atomic<std::uint64_t> body_bytes_{0};
  std::atomic<bool> holds_lost_blocks_{false};
  std::atomic<bool> is_object_suspect_{false};
  // Without a limit, reads take no mutex until the table is healed. Points to `first_local_`.
  mutable std::atomic<const ReadableFile*> direct_{nullptr};

  Mutex moving_;  // Held while the place changes. Taken before mutex_.
  bool is_deleted_ FIRN_GUARDED_BY(moving_) = false;
  mutable Mutex mutex_;
  mutable std::shared_ptr<const ReadableFile> local_ FIRN_GUARDED_BY(mutex_);  // Opened on demand.
  mutable std::shared_ptr<const ReadableFile> first_local_ FIRN_GUARDED_BY(mutex_);
  std::shared_ptr<const ColdFile> cold_ FIRN_GUARDED_BY(mutex_);  // Null unless it is evicted.
  std::shared_ptr<TableObject> object_ FIRN_GUARDED_BY(mutex_);
  Trust trust_ FIRN_GUARDED_BY(mutex_) = Trust::kUploaded;
  std::uint64_t bytes_ FIRN_GUARDED_BY(mutex_) = 0;
  int level_ FIRN_GUARDED_BY(mutex_) = 0;
  std::optional<Error> damage_ FIRN_GUARDED_BY(mutex_);  // Why the local file must be healed.
  std::optional<Retry> retry_ FIRN_GUARDED_BY(mutex_);   // Set while Tend keeps failing.
};

}  // namespace firn
