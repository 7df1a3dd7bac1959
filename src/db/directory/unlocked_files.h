// SPDX-License-Identifier: Apache-2.0
//
// The files of a read-only open. It takes no lock and writes nothing. A writer deletes and modifies
// files, so the open fails if one is active. If a writer starts later, reads succeed only for files
// that still exist or are still open; others fail with kBusy.
//
// A writer locks the directory before changing anything, and always rewrites SUPER on open. So if
// the lock is free and SUPER is unchanged, everything read so far is consistent.
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "base/check.h"
#include "db/directory/directory.h"
#include "db/directory/directory_lock.h"
#include "db/directory/read_only_file_system.h"
#include "db/version/superblock.h"
#include "wal/log_salvage.h"

namespace firn {

// The files of a database that a writer may open at any time. Thread-safe after PinTables.
class UnlockedFiles final : public ReadOnlyFileSystem,
                            public std::enable_shared_from_this<UnlockedFiles> {
 public:
  UnlockedFiles(std::shared_ptr<FileSystem> files, std::string directory)
      : ReadOnlyFileSystem(std::move(files)), directory_(std::move(directory)), super_(Super()) {}

  Result<std::unique_ptr<ReadableFile>> OpenReadable(const std::string& path) override;

  // Opens the tables at once, so that they stay readable after a writer has deleted them.
  void PinTables() {
    constexpr std::size_t kPinnedTablesMax = 1024;
    DirectoryListing listing = ListDirectory(base(), directory_).value_or(DirectoryListing{});
    listing.tables.resize(std::min(listing.tables.size(), kPinnedTablesMax));
    for (const TableName& table : listing.tables) {
      const std::string path = JoinPath(directory_, Describe(table));
      if (auto file = base().OpenReadable(path)) {
        pinned_.emplace(path, *std::move(file));
      }
    }
  }

  // Returns kBusy if the database has changed or is about to.
  Result<void> Check() const {
    FIRN_TRY_ASSIGN(const bool has_writer, IsBeingWritten(base(), directory_));
    if (has_writer) {
      return Error{ErrorCode::kBusy, directory_ + ": being written by " +
                                         DescribeHolder(&base(), directory_) +
                                         ": create a checkpoint there and open that instead"};
    }
    if (Super() != super_) {
      return Error{ErrorCode::kBusy,
                   directory_ + ": modified since it was opened read-only: reopen it"};
    }
    return {};
  }

  // Reports a missing file as kBusy if a writer may have deleted it.
  Error Explain(Error error) const {
    if (error.code == ErrorCode::kNotFound) {
      if (Result<void> unchanged = Check(); !unchanged) {
        return std::move(unchanged).error();
      }
    }
    return error;
  }

 private:
  // Returns nullopt if SUPER is unreadable.
  std::optional<std::string> Super() const {
    Result<std::string> content = ReadWholeFile(base(), JoinPath(directory_, kSuperFileName));
    return content ? std::optional(*std::move(content)) : std::nullopt;
  }

  const std::string directory_;
  const std::optional<std::string> super_;
  std::map<std::string, std::shared_ptr<ReadableFile>> pinned_;
};

}  // namespace firn
