// SPDX-License-Identifier: Apache-2.0
#include "db/backup.h"

#include <algorithm>
#include <charconv>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/backup_magic.h"
#include "base/check.h"
#include "db/checkpoint.h"
#include "db/database_handle.h"
#include "db/directory/directory.h"
#include "db/directory/directory_format.h"
#include "db/directory/file_jobs.h"
#include "db/directory/location.h"
#include "db/directory/plaintext_warning.h"
#include "db/engine_core.h"
#include "db/tree/engine_state.h"
#include "db/version/manifest.h"
#include "env/posix_file_system.h"
#include "env/thread_scheduler.h"
#include "firn/database.h"

namespace firn {

namespace {

// Backup names are numbers of at least six digits.
std::optional<std::uint64_t> NumberIn(const std::string& name) {
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), number);
  return error == std::errc() && end == name.data() + name.size() && name.size() >= 6
             ? std::optional(number)
             : std::nullopt;
}

std::string NameOf(std::uint64_t number) {
  const std::string digits = std::to_string(number);
  return std::string(6 - std::min<std::size_t>(6, digits.size()), '0') + digits;
}

// A table's tail identifies it: it holds the table ID and the metadata checksums.
template <typename FilePointer>
std::optional<std::string> EndOf(const Result<FilePointer>& file) {
  constexpr std::uint64_t kEndBytes = 4096;
  const auto size = file ? (*file)->Size() : Result<std::uint64_t>(file.error());
  if (!size) {
    return std::nullopt;
  }
  std::string end(kEndBytes, '\0');
  const auto got = (*file)->Read(*size - std::min(*size, kEndBytes), end);
  return got ? std::optional(std::to_string(*size) + end) : std::nullopt;
}

// Whether the directory holds part of a backup and nothing else. A complete backup has no LOCK, so
// one that lost its SUPER later, and can be repaired, does not count.
bool IsPartialBackup(FileSystem& files, const std::string& directory) {
  const Result<SuperSlot> super = Superblock::Read(files, directory);
  if (super || (super.error().code != ErrorCode::kNotFound &&
                super.error().code != ErrorCode::kCorruption)) {
    return false;
  }
  bool has_table = false;
  bool has_lock = false;
  bool has_metadata = false;
  for (const std::string& name : files.List(directory).value_or(std::vector<std::string>())) {
    if (ParseTableName(name)) {
      has_table = true;
    } else if (name == kLockFileName) {
      has_lock = true;
    } else if (name == kSuperFileName || ParseManifestName(name)) {
      has_metadata = true;
    } else if (name != kEncryptionMarkName) {
      return false;
    }
  }
  return has_table && (has_lock || !has_metadata);
}

// A running backup locks its directory before it copies the first table.
void DeleteIfAbandoned(FileSystem& files, const std::string& directory) {
  if (IsPartialBackup(files, directory)) {
    const auto lock = files.Lock(JoinPath(directory, kLockFileName));
    if (lock && IsPartialBackup(files, directory)) {
      DeleteCopy(files, directory);
    }
  }
}

// Creates the first free directory after `last`. Concurrent backups each get their own.
Result<std::string> CreateNextDirectory(FileSystem& files, const std::string& folder,
                                        std::uint64_t last) {
  for (;;) {
    std::string directory = JoinPath(folder, NameOf(++last));
    const Result<void> created = files.CreateDirectory(directory);
    if (created) {
      return directory;
    }
    if (created.error().code != ErrorCode::kAlreadyExists) {
      return created.error();
    }
  }
}

// A backup of the library is a database that can be opened, so it cannot be encrypted. Whether
// plaintext is acceptable depends on the disk that holds the folder, so the folder records that.
Result<void> CheckFolderTakesPlaintext(FileSystem& files, const std::string& folder) {
  const std::string consent = JoinPath(folder, "PLAINTEXT");
  if (files.OpenReadable(consent)) {
    return {};
  }
  return Error{ErrorCode::kInvalidArgument,
               folder +
                   ": the database has an archive key, but this backup would not be encrypted: "
                   "use 'firn backup --archive-key-file', or to allow plaintext, create that "
                   "folder and the file " +
                   consent};
}

Result<void> CopyBackup(FileSystem& files, Scheduler& scheduler, const std::string& from,
                        const std::string& to, bool may_link) {
  FIRN_TRY_ASSIGN(const DirectoryListing listing, ListDirectory(files, from));
  // Tables are immutable, so a hard link suffices within one file system.
  std::vector<std::string> unlinked;
  std::uint64_t unlinked_bytes = 0;
  for (const TableName& table : listing.tables) {
    if (const std::string name = Describe(table);
        !may_link || !files.Link(JoinPath(from, name), JoinPath(to, name))) {
      FIRN_TRY_ASSIGN(const auto file, files.OpenReadable(JoinPath(from, name)));
      FIRN_TRY_ASSIGN(const std::uint64_t bytes, file->Size());
      unlinked.push_back(name);
      unlinked_bytes += bytes;
    }
  }
  const auto copy = [&](std::size_t index) -> Result<void> {
    const std::string& name = unlinked[index];
    FIRN_TRY(CopyFile(files, JoinPath(from, name), files, JoinPath(to, name)));
    return {};
  };
  const FileJobs jobs{
      .count = unlinked.size(), .total_bytes = unlinked_bytes, .memory_bytes = kCopyBufferBytes};
  FIRN_TRY(RunFileJobs(
      {.scheduler = scheduler, .memory_budget_bytes = Options().memory_budget_bytes}, jobs, copy));
  for (const ManifestNumber manifest : listing.manifests) {
    const std::string name = ManifestFileName(manifest);
    FIRN_TRY(CopyFile(files, JoinPath(from, name), files, JoinPath(to, name)));
  }
  FIRN_TRY_ASSIGN(const bool has_had_key, HasEncryptionMark(files, from));
  if (has_had_key) {
    FIRN_TRY(WriteEncryptionMark(files, to));
  }
  FIRN_TRY(files.SyncDirectory(to));
  FIRN_TRY(CopyFile(files, JoinPath(from, kSuperFileName), files, JoinPath(to, kSuperFileName)));
  return files.SyncDirectory(to);
}

Error NotABackup(FileSystem& files, const std::string& path) {
  std::string advice;
  if (const Result<std::string> newest = FindNewestBackup(files, path)) {
    advice = ": it is a folder of backups, so name one of them; the newest is " + *newest;
  } else if (FileStartsWith(files, path, kBackupMagic)) {
    advice = ": it is a file of 'firn backup', which 'firn restore FILE --data DIR' restores";
  } else if (FileStartsWith(files, path, kEncryptedMagic)) {
    advice =
        ": it is an encrypted file of 'firn backup', which 'firn restore FILE --data DIR "
        "--archive-key-file KEY' restores";
  }
  return {ErrorCode::kNotFound, path + ": no backup found" + advice};
}

}  // namespace

std::optional<std::string> WarningForCopy(const EngineState& state, const std::string& copy) {
  if (!NeedsPlaintextWarning(*state.setup.environment.files, state.setup.directory)) {
    return std::nullopt;
  }
  return PlaintextWarning(copy, kPlaintextDirectoryAdvice);
}

std::optional<std::string> WarningForCopy(const Database& database, const std::string& copy) {
  return WarningForCopy(internal::DatabaseHandle::Of(database).engine().core().state, copy);
}

Result<std::string> FindNewestBackup(FileSystem& files, const std::string& folder) {
  FIRN_TRY_ASSIGN(std::vector<std::string> names, files.List(folder));
  std::erase_if(names, [](const std::string& name) { return !NumberIn(name); });
  std::ranges::sort(names, std::greater(), NumberIn);
  for (const std::string& name : names) {
    std::string directory = JoinPath(folder, name);
    FIRN_TRY_ASSIGN(std::vector<std::string> content, files.List(directory));
    std::erase(content, kLockFileName);
    std::erase(content, kEncryptionMarkName);
    if (!content.empty() && !IsPartialBackup(files, directory)) {
      return directory;
    }
  }
  return Error{ErrorCode::kNotFound, folder + ": holds no complete backup"};
}

Result<BackupInfo> MakeBackup(const EngineState& state, const Version& version,
                              const std::string& folder) {
  FileSystem& files = *state.setup.environment.copies;
  const std::string canonical_path = files.CanonicalPath(folder);
  FIRN_TRY_ASSIGN(const bool has_had_key,
                  HasEncryptionMark(*state.setup.environment.files, state.setup.directory));
  if (has_had_key) {
    FIRN_TRY(CheckFolderTakesPlaintext(files, canonical_path));
  }
  if (Result<void> created = files.CreateDirectory(canonical_path);
      !created && !files.List(canonical_path)) {
    return std::move(created).error();
  }
  FIRN_TRY_ASSIGN(const std::vector<std::string> names, files.List(canonical_path));
  std::uint64_t last = 0;
  std::string previous;  // The latest complete backup.
  for (const std::string& name : names) {
    if (const auto number = NumberIn(name); number && *number > last) {
      last = *number;
      const std::string directory = JoinPath(canonical_path, name);
      DeleteIfAbandoned(files, directory);
      previous = Superblock::Read(files, directory) ? directory : previous;
    }
  }
  BackupInfo info;
  FIRN_TRY_ASSIGN(info.directory, CreateNextDirectory(files, canonical_path, last));
  // On a file system without locks the backup goes ahead, and nothing there counts as abandoned.
  const std::string lock_path = JoinPath(info.directory, kLockFileName);
  const auto lock = files.Lock(lock_path);
  const auto link = [&](const TableName& table, const std::string& to) -> Result<bool> {
    ++info.tables;
    const std::string before = JoinPath(previous, Describe(table));
    const auto end = previous.empty() ? std::nullopt : EndOf(files.OpenReadable(before));
    const bool is_shared =
        end && end == EndOf(state.tree.tables().OpenFile(table)) && files.Link(before, to);
    info.tables_shared += is_shared ? 1 : 0;
    return is_shared;
  };
  Result<std::uint64_t> copied = CopyVersion(state, info.directory, version, link);
  if (!copied) {
    DeleteCopy(files, info.directory);
    return std::move(copied).error();
  }
  info.bytes_copied = *copied;
  static_cast<void>(files.Delete(lock_path));
  return info;
}

Result<void> RestoreBackup(FileSystem& files, Scheduler& scheduler, const std::string& backup,
                           const std::string& directory) {
  const std::string from = files.CanonicalPath(backup);
  const std::string to = files.CanonicalPath(directory);
  if (!files.OpenReadable(JoinPath(from, kSuperFileName))) {
    return NotABackup(files, from);
  }
  FIRN_TRY(Superblock::Read(files, from));
  const auto names = files.List(to);
  if (!names) {
    FIRN_TRY(files.CreateDirectory(to));
  } else if (!names->empty()) {
    return Error{ErrorCode::kAlreadyExists, to + ": a restored database needs a new directory"};
  }
  // A link keeps its table's mode, which only a new directory is certain to hide from other users.
  Result<void> copied = CopyBackup(files, scheduler, from, to, /*may_link=*/!names);
  if (!copied) {
    DeleteCopy(files, to);
  }
  return copied;
}

Result<void> Database::Restore(const std::string& backup, const std::string& directory) {
  for (const std::string* location : {&backup, &directory}) {
    if (const auto local = CheckDatabaseLocation(*location, location == &directory); !local) {
      const char* const advice =
          IsClusterUrl(*location)
              ? "; to copy to or from a cluster, use 'firn dump' and 'firn load'"
              : "";
      return Error{local.error().code, local.error().context + advice};
    }
  }
  return RestoreBackup(*PosixFileSystem(), *MakeThreadScheduler(), backup, directory);
}

}  // namespace firn
