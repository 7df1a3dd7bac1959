// SPDX-License-Identifier: Apache-2.0
//
// The object of a table, and the last failure to read it. No failure is final: the next read asks
// the store again. Errors are those of ArchiveStore, and name the object. Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "archive/format/archive_store.h"
#include "archive/format/archived_file.h"
#include "base/clock.h"
#include "base/mutex.h"
#include "env/alarm.h"
#include "sstable/block_checker.h"
#include "sstable/table_input.h"

namespace firn {

class TableObject {
 public:
  // Each failure wakes `tending`.
  TableObject(std::shared_ptr<ArchiveStore> store, ArchivedFile file, const Clock& clock,
              Alarm& tending)
      : store_(std::move(store)), file_(std::move(file)), clock_(clock), tending_(tending) {}

  Result<std::string> Get(FileRange range);
  // Runs `read` on an ObjectFile, and returns the last range that it read.
  Result<FileRange> Read(const CheckedRead& read);
  // Checks the checksums of the tail and of the range.
  Result<void> Check(FileRange range);
  // Checks the range that failed, if any, and forgets the failure if it is intact.
  Result<void> Recheck();

  std::optional<Error> failure() const;
  // See TableTier::ObjectLostFor.
  std::chrono::nanoseconds LostFor() const;
  const ArchivedFile& file() const { return file_; }
  const ArchiveStore& store() const { return *store_; }

 private:
  Error NoteFailure(Error error, FileRange range) FIRN_EXCLUDES(mutex_);

  const std::shared_ptr<ArchiveStore> store_;
  const ArchivedFile file_;
  const Clock& clock_;
  Alarm& tending_;
  mutable Mutex mutex_;
  std::optional<Error> failure_ FIRN_GUARDED_BY(mutex_);
  FileRange failed_range_ FIRN_GUARDED_BY(mutex_);
  std::optional<std::chrono::nanoseconds> lost_since_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
