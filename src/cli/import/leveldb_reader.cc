// SPDX-License-Identifier: Apache-2.0
//
// Compiled without RTTI, like the LevelDB library whose class it extends.
#include "cli/import/leveldb_reader.h"

#include <leveldb/db.h>
#include <leveldb/env.h>

#include <atomic>
#include <vector>

#include "base/check.h"

namespace leveldb {
// Every build of LevelDB has this function, but only some distributions install its header.
Env* NewMemEnv(Env* base);
}  // namespace leveldb

namespace firn::cli {
namespace {

using leveldb::Status;

// LevelDB has no read-only mode: opening flushes the log, replaces the manifest and starts
// compactions. This environment reads from the disk, and keeps all changes in memory.
class OverlayEnv final : public leveldb::EnvWrapper {
 public:
  explicit OverlayEnv(leveldb::Env* memory) : EnvWrapper(memory) {}

  Status NewSequentialFile(const std::string& path, leveldb::SequentialFile** file) override {
    return HolderOf(path).NewSequentialFile(path, file);
  }
  Status NewRandomAccessFile(const std::string& path, leveldb::RandomAccessFile** file) override {
    return HolderOf(path).NewRandomAccessFile(path, file);
  }
  bool FileExists(const std::string& path) override { return HolderOf(path).FileExists(path); }
  Status GetFileSize(const std::string& path, std::uint64_t* size) override {
    return HolderOf(path).GetFileSize(path, size);
  }
  Status GetChildren(const std::string& path, std::vector<std::string>* names) override {
    return disk_.GetChildren(path, names);
  }

  // Without a LOCK file, no program has the database open.
  Status LockFile(const std::string& path, leveldb::FileLock** lock) override {
    locker_ = disk_.FileExists(path) ? &disk_ : target();
    return locker_->LockFile(path, lock);
  }
  Status UnlockFile(leveldb::FileLock* lock) override { return locker_->UnlockFile(lock); }

  // Compactions would fill the memory. They stop after one failure, and reads continue.
  void Schedule(void (*work)(void*), void* argument) override {
    is_compacting_ = true;
    disk_.Schedule(work, argument);
  }
  Status NewWritableFile(const std::string& path, leveldb::WritableFile** file) override {
    return is_compacting_ ? Status::NotSupported(path, "compaction")
                          : target()->NewWritableFile(path, file);
  }

 private:
  leveldb::Env& HolderOf(const std::string& path) {
    return target()->FileExists(path) ? *target() : disk_;
  }

  leveldb::Env& disk_ = *leveldb::Env::Default();
  leveldb::Env* locker_ = nullptr;
  std::atomic<bool> is_compacting_ = false;
};

Result<void> ResultOf(const Status& status) {
  if (status.ok()) {
    return {};
  }
  const std::string text = status.ToString();
  if (status.IsCorruption()) {
    // RepairDB would discard such blocks.
    return !text.contains("bad block type")
               ? Error{ErrorCode::kCorruption, text}
               : Error{ErrorCode::kUnsupported,
                       text +
                           ": a table is compressed with something other than Snappy, by a fork "
                           "or a later release of LevelDB. Compact the database there with "
                           "Snappy or without compression, and import again"};
  }
  if (text.contains("comparator") && status.IsInvalidArgument()) {
    return Error{ErrorCode::kInvalidArgument,
                 text +
                     ". Reading keys in the order of a custom comparator needs code of your "
                     "application. There, write them to a database with the default comparator, "
                     "and import that"};
  }
  const bool is_locked = text.contains("/LOCK:");
  return Error{status.IsInvalidArgument() ? ErrorCode::kInvalidArgument
               : is_locked                ? ErrorCode::kBusy
                                          : ErrorCode::kIo,
               text};
}

}  // namespace

LevelDBReader::LevelDBReader()
    : memory_(leveldb::NewMemEnv(leveldb::Env::Default())),
      overlay_(std::make_unique<OverlayEnv>(memory_.get())) {}

LevelDBReader::~LevelDBReader() = default;

Result<void> LevelDBReader::Open(const std::string& directory) {
  leveldb::Options options;
  options.env = overlay_.get();
  options.paranoid_checks = true;  // Report corruption instead of skipping it.
  leveldb::DB* opened = nullptr;
  const Status status = leveldb::DB::Open(options, directory, &opened);
  database_.reset(opened);
  return ResultOf(status);
}

Result<void> LevelDBReader::ForEach(
    const std::function<Result<void>(std::string_view key, std::string_view value)>& visit) {
  leveldb::ReadOptions options;
  options.verify_checksums = true;
  options.fill_cache = false;
  const std::unique_ptr<leveldb::Iterator> rows(database_->NewIterator(options));
  for (rows->SeekToFirst(); rows->Valid(); rows->Next()) {
    FIRN_TRY(visit({rows->key().data(), rows->key().size()},
                   {rows->value().data(), rows->value().size()}));
  }
  return ResultOf(rows->status());
}

}  // namespace firn::cli
