// SPDX-License-Identifier: Apache-2.0
//
// Reads the object of a table or blob file straight from the store, for a single pass. Errors are
// those of ArchiveStore. Not thread-safe.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <utility>

#include "archive/format/archive_store.h"
#include "archive/format/archived_file.h"
#include "env/file_system.h"
#include "sstable/block_checker.h"

namespace firn {

class ObjectFile final : public ReadableFile {
 public:
  // A request fetches at least `window_bytes`, up to the end of the object.
  ObjectFile(ArchiveStore& store, ArchivedFile file, std::uint64_t window_bytes = 1 << 20)
      : store_(store), file_(std::move(file)), window_bytes_(window_bytes) {}

  Result<std::size_t> Read(std::uint64_t offset, std::span<char> out) const override;
  Result<std::uint64_t> Size() const override { return file_.bytes; }

  // Whether the last request failed.
  bool has_failed() const { return has_failed_; }
  FileRange last_read() const { return last_read_; }
  // Adds the object's name to an error of its reader. The errors of the store already have it.
  Error Locate(const Error& error) const {
    return has_failed_ ? error : store_.At(file_.object, error);
  }

 private:
  ArchiveStore& store_;
  const ArchivedFile file_;
  const std::uint64_t window_bytes_;
  mutable bool has_failed_ = false;
  mutable FileRange last_read_;
  mutable std::uint64_t begin_ = 0;
  mutable std::string window_;
};

}  // namespace firn
