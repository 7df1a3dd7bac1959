// SPDX-License-Identifier: Apache-2.0
#include "db/directory/directory.h"

#include <string_view>
#include <vector>

#include "base/check.h"
#include "db/directory/leveldb_guard.h"
#include "db/directory/plaintext_warning.h"
#include "db/version/manifest.h"
#include "db/version/superblock.h"
#include "wal/wal_file_name.h"

namespace firn {

Result<DirectoryListing> ListDirectory(FileSystem& files, const std::string& directory) {
  FIRN_TRY_ASSIGN(const std::vector<std::string> names, files.List(directory));
  DirectoryListing listing;
  for (const std::string& name : names) {
    listing.has_leveldb_guard |= name == kCurrentFileName || name == kGuardDirectoryName;
    if (const auto table = ParseTableName(name)) {
      listing.tables.push_back(*table);
    } else if (const auto segment = ParseWalFileName(name)) {
      listing.segments.push_back(*segment);
    } else if (const auto manifest = ParseManifestName(name)) {
      listing.manifests.push_back(*manifest);
    } else if (name == kSuperFileName) {
      listing.has_super = true;
    } else if (name == kUnfinishedRepairFileName) {
      listing.has_repair_mark = true;
    } else if (name.starts_with(kArchiveFilePrefix)) {
      listing.has_archive |= name != kEncryptionMarkName;  // A repaired database has only that.
      listing.notes.push_back(name);
    } else if (name == kLockFileName || name == kCurrentFileName || name == kEventsFileName ||
               name == kOlderEventsFileName || name == kScrubFileName || IsReserveFileName(name)) {
      listing.notes.push_back(name);
    }
  }
  return listing;
}

std::uint64_t LogBytesIn(FileSystem& files, const std::string& directory) {
  std::uint64_t bytes = 0;
  for (const std::string& name : files.List(directory).value_or(std::vector<std::string>())) {
    if (ParseWalFileName(name)) {
      const auto file = files.OpenReadable(JoinPath(directory, name));
      bytes += file ? (*file)->Size().value_or(0) : 0;
    }
  }
  return bytes;
}

Result<std::uint64_t> CopyFile(FileSystem& from_files, const std::string& from,
                               FileSystem& to_files, const std::string& to) {
  FIRN_TRY_ASSIGN(const auto source, from_files.OpenReadable(from));
  return CopyFile(*source, to_files, to);
}

Result<std::uint64_t> CopyFile(const ReadableFile& source, FileSystem& to_files,
                               const std::string& to) {
  FIRN_TRY_ASSIGN(const auto copy, to_files.CreateAppendable(to));
  std::string buffer(kCopyBufferBytes, '\0');
  std::uint64_t offset = 0;
  for (std::size_t got = buffer.size(); got == buffer.size(); offset += got) {
    FIRN_TRY_ASSIGN(got, source.Read(offset, buffer));
    FIRN_TRY(copy->Append(std::string_view(buffer).substr(0, got)));
  }
  FIRN_TRY(copy->Sync());
  FIRN_TRY(copy->Close());
  return offset;
}

void DeleteCopy(FileSystem& files, const std::string& directory) {
  for (const std::string& name : files.List(directory).value_or(std::vector<std::string>())) {
    static_cast<void>(files.Delete(JoinPath(directory, name)));
  }
  static_cast<void>(files.DeleteDirectory(directory));
}

}  // namespace firn
