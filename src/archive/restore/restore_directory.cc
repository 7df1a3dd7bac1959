// SPDX-License-Identifier: Apache-2.0
#include "archive/restore/restore_directory.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "base/check.h"
#include "db/directory/directory.h"
#include "db/version/manifest.h"
#include "db/version/superblock.h"
#include "wal/wal_file_name.h"

namespace firn {
namespace {

// This file in the subdirectory says that the files of an open are leftovers too.
constexpr std::string_view kDiscardMarkName = "DISCARDED";

bool IsRestoredFile(const std::string& name) {
  return ParseTableName(name) || ParseManifestName(name) || name.starts_with(kArchiveFilePrefix);
}

// Returns the logs and notes of a discarded database. Those of any other are never deleted.
Result<std::set<std::string>> ListDiscardedFiles(FileSystem& files, const std::string& path) {
  const Result<std::vector<std::string>> staged =
      files.List(JoinPath(path, RestoreDirectory::kStagingName));
  if (!staged && staged.error().code != ErrorCode::kNotFound) {
    return staged.error();
  }
  if (!staged || std::ranges::count(*staged, kDiscardMarkName) == 0) {
    return std::set<std::string>();
  }
  FIRN_TRY_ASSIGN(const DirectoryListing listing, ListDirectory(files, path));
  std::set<std::string> names(listing.notes.begin(), listing.notes.end());
  names.erase(std::string(kLockFileName));
  for (const WalNumber segment : listing.segments) {
    names.insert(WalFileName(segment));
  }
  return names;
}

}  // namespace

RestoreDirectory::RestoreDirectory(FileSystem& files, std::string path)
    : files_(files), path_(std::move(path)), staging_(JoinPath(path_, kStagingName)) {}

// NOLINTNEXTLINE(bugprone-exception-escape): only allocations throw, which is fatal.
RestoreDirectory::~RestoreDirectory() {
  if (is_unfinished_ && DeleteOwnFiles()) {
    static_cast<void>(files_.Delete(JoinPath(path_, kLockFileName)));
    if (is_created_) {
      static_cast<void>(files_.DeleteDirectory(path_));
    }
  }
}

Result<void> RestoreDirectory::CheckUnused() const {
  FIRN_TRY_ASSIGN(const std::vector<std::string> names, files_.List(path_));
  FIRN_TRY_ASSIGN(const std::set<std::string> discarded, ListDiscardedFiles(files_, path_));
  const bool is_interrupted = std::ranges::count(names, kStagingName) > 0;
  for (const std::string& name : names) {
    if (name != kLockFileName && name != "lost+found" && name != kStagingName &&
        !(is_interrupted && IsRestoredFile(name)) && !discarded.contains(name)) {
      return Error{ErrorCode::kAlreadyExists,
                   path_ + ": a restore needs a new or empty directory, but this one has " + name};
    }
  }
  return {};
}

// The subdirectory goes last, because it marks the other files as leftovers.
Result<void> RestoreDirectory::DeleteOwnFiles() {
  FIRN_TRY_ASSIGN(const std::vector<std::string> names, files_.List(path_));
  if (std::ranges::count(names, kSuperFileName) > 0) {
    FIRN_TRY(files_.Delete(JoinPath(path_, kSuperFileName)));
    FIRN_TRY(files_.SyncDirectory(path_));
  }
  FIRN_TRY_ASSIGN(const std::set<std::string> discarded, ListDiscardedFiles(files_, path_));
  for (const std::string& name : names) {
    if (IsRestoredFile(name) || discarded.contains(name)) {
      FIRN_TRY(files_.Delete(JoinPath(path_, name)));
    }
  }
  FIRN_TRY(files_.SyncDirectory(path_));
  DeleteStaging(files_, path_);
  return {};
}

void RestoreDirectory::DeleteStaging(FileSystem& files, const std::string& path) {
  DeleteCopy(files, JoinPath(path, kStagingName));
}

Result<void> RestoreDirectory::Prepare() {
  if (Result<void> unused = CheckUnused(); !unused) {
    if (unused.error().code != ErrorCode::kNotFound) {
      return unused;
    }
    FIRN_TRY(files_.CreateDirectory(path_));
    is_created_ = true;
  }
  FIRN_TRY_ASSIGN(lock_, files_.Lock(JoinPath(path_, kLockFileName)));
  FIRN_TRY(CheckUnused());
  is_unfinished_ = true;
  FIRN_TRY(DeleteOwnFiles());
  return files_.CreateDirectory(staging_);
}

// The mark is durable before SUPER goes, so a crash leaves the database or an interrupted restore.
Result<void> RestoreDirectory::Discard() {
  FIRN_TRY_ASSIGN(lock_, files_.Lock(JoinPath(path_, kLockFileName)));
  FIRN_TRY(files_.CreateDirectory(staging_));
  FIRN_TRY(files_.CreateAppendable(JoinPath(staging_, kDiscardMarkName)));
  FIRN_TRY(files_.SyncDirectory(staging_));
  return DeleteOwnFiles();
}

Result<void> RestoreDirectory::Publish() {
  FIRN_TRY_ASSIGN(const std::vector<std::string> names, files_.List(staging_));
  for (const std::string& name : names) {
    if (IsRestoredFile(name)) {
      FIRN_TRY(files_.Link(JoinPath(staging_, name), JoinPath(path_, name)));
    }
  }
  FIRN_TRY(files_.SyncDirectory(path_));
  FIRN_TRY(files_.Link(JoinPath(staging_, kSuperFileName), JoinPath(path_, kSuperFileName)));
  FIRN_TRY(files_.SyncDirectory(path_));
  is_unfinished_ = false;
  DeleteStaging(files_, path_);
  return {};
}

}  // namespace firn
