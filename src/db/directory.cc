// SPDX-License-Identifier: Apache-2.0
#include "db/directory.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/fork.h"
#include "base/mutex.h"
#include "db/directory_format.h"
#include "db/leveldb_guard.h"
#include "db/version/manifest.h"
#include "wal/log.h"

namespace firn {

// --- Directory lock.

namespace {

using Place = std::pair<const FileSystem*, std::string>;

struct Registry {
  Mutex mutex;
  std::map<Place, std::weak_ptr<const FileLock>> locks FIRN_GUARDED_BY(mutex);
};

// Databases may be closed after main has ended.
constinit OncePerProcess<Registry> the_registry;

// Locks SUPER as well. LOCK looks like a leftover, and deleting or replacing it would defeat the
// lock.
class DirectoryLock final : public FileLock {
 public:
  DirectoryLock(std::unique_ptr<FileLock> lock, std::unique_ptr<FileLock> super)
      : lock_(std::move(lock)), super_(std::move(super)) {}

 private:
  const std::unique_ptr<FileLock> lock_;
  const std::unique_ptr<FileLock> super_;
};

// SUPER may be locked if a database exists here or is about to be created.
Result<bool> MayLockSuper(FileSystem& files, const std::string& directory, const Options& options) {
  if (files.OpenReadable(JoinPath(directory, kSuperFileName))) {
    return true;  // Avoids listing all tables.
  }
  FIRN_TRY_ASSIGN(const DirectoryListing listing, ListDirectory(files, directory));
  return listing.has_super ||
         (options.create_if_missing && listing.tables.empty() && listing.segments.empty());
}

// Creates the directory if the options allow it. Fails unless a LOCK file belongs there.
Result<void> RequireDirectory(FileSystem& files, const std::string& directory,
                              const Options& options) {
  const bool may_create = options.create_if_missing && !options.read_only;
  const Result<std::vector<std::string>> names = files.List(directory);
  if (!names) {
    if (names.error().code != ErrorCode::kNotFound) {
      return names.error();
    }
    return may_create ? files.CreateDirectory(directory)
                      : Error{ErrorCode::kNotFound, directory + ": no such database"};
  }
  const DirectoryFormat format = FormatOf(files, directory, *names);
  if (format == DirectoryFormat::kLevelDB || format == DirectoryFormat::kRocksDB) {
    return Error{ErrorCode::kAlreadyExists, directory +
                                                ": contains a LevelDB or RocksDB database; run "
                                                "'firn import leveldb' to migrate from LevelDB"};
  }
  if (format == DirectoryFormat::kNone && !may_create) {
    return Error{ErrorCode::kNotFound, directory + ": no database found"};
  }
  return {};
}

Result<std::shared_ptr<const FileLock>> LockForWriting(FileSystem& files,
                                                       const std::string& directory,
                                                       const Options& options) {
  FIRN_TRY_ASSIGN(std::unique_ptr<FileLock> lock, files.Lock(JoinPath(directory, kLockFileName)));
  std::unique_ptr<FileLock> super;
  FIRN_TRY_ASSIGN(const bool has_super, MayLockSuper(files, directory, options));
  if (has_super) {
    FIRN_TRY_ASSIGN(super, files.Lock(JoinPath(directory, kSuperFileName)));
  }
  std::shared_ptr<const FileLock> whole =
      std::make_shared<DirectoryLock>(std::move(lock), std::move(super));
  Registry& registry = the_registry.Get();
  MutexLock guard(registry.mutex);
  std::erase_if(registry.locks, [](const auto& entry) { return entry.second.expired(); });
  registry.locks[{&files, directory}] = whole;
  return whole;
}

}  // namespace

std::string DescribeHolder(const FileSystem* files, const std::string& directory) {
  Registry& registry = the_registry.Get();
  MutexLock guard(registry.mutex);
  const auto found = registry.locks.find({files, directory});
  return found == registry.locks.end() || found->second.expired()
             ? "another process"
             : "handles of this process (the database itself, iterators, snapshots, pinned values)";
}

Result<bool> IsBeingWritten(FileSystem& files, const std::string& directory) {
  FIRN_TRY_ASSIGN(const bool is_locked, files.IsLocked(JoinPath(directory, kLockFileName)));
  return is_locked ? Result<bool>(true) : files.IsLocked(JoinPath(directory, kSuperFileName));
}

Result<std::shared_ptr<const FileLock>> LockDirectory(FileSystem& files,
                                                      const std::string& directory,
                                                      const Options& options) {
  // If SUPER exists, so does the directory. This avoids a slow listing.
  if (!files.OpenReadable(JoinPath(directory, kSuperFileName))) {
    FIRN_TRY(RequireDirectory(files, directory, options));
  }
  if (options.read_only) {
    return std::shared_ptr<const FileLock>();
  }
  auto locked = LockForWriting(files, directory, options);
  if (!locked && locked.error().code == ErrorCode::kBusy) {
    return Error{ErrorCode::kBusy,
                 directory + "/LOCK: held by " + DescribeHolder(&files, directory)};
  }
  return locked;
}

// --- Directory listing.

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
    } else if (name == kLockFileName || name == kCurrentFileName || name == kEventsFileName ||
               name == kOlderEventsFileName || name == kScrubFileName || IsReserveFileName(name)) {
      listing.notes.push_back(name);
    }
  }
  return listing;
}

Result<std::uint64_t> CopyFile(FileSystem& from_files, const std::string& from,
                               FileSystem& to_files, const std::string& to) {
  constexpr std::size_t kBufferBytes = std::size_t{1} << 20;
  FIRN_TRY_ASSIGN(const auto source, from_files.OpenReadable(from));
  FIRN_TRY_ASSIGN(const auto copy, to_files.CreateAppendable(to));
  std::string buffer(kBufferBytes, '\0');
  std::uint64_t offset = 0;
  for (std::size_t got = buffer.size(); got == buffer.size(); offset += got) {
    FIRN_TRY_ASSIGN(got, source->Read(offset, buffer));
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

// --- Original files.

namespace {

// Device read errors affect whole sectors of at least this size.
constexpr std::uint64_t kRetriedPieceBytes = 4096;

class ZeroFillingFile final : public ReadableFile {
 public:
  explicit ZeroFillingFile(std::unique_ptr<ReadableFile> file) : file_(std::move(file)) {}

  Result<std::size_t> Read(std::uint64_t offset, std::span<char> out) const override {
    Result<std::size_t> got = file_->Read(offset, out);
    return got || got.error().code != ErrorCode::kIo ? got : ReadPieces(offset, out);
  }
  Result<std::uint64_t> Size() const override { return file_->Size(); }
  Result<std::uint64_t> NextData(std::uint64_t offset) const override {
    return file_->NextData(offset);
  }
  void WillRead(std::uint64_t offset, std::uint64_t length) const override {
    file_->WillRead(offset, length);
  }

 private:
  Result<std::size_t> ReadPieces(std::uint64_t offset, std::span<char> out) const {
    FIRN_TRY_ASSIGN(const std::uint64_t size, file_->Size());
    const auto length = static_cast<std::size_t>(
        std::min<std::uint64_t>(out.size(), size - std::min(size, offset)));
    for (std::size_t done = 0; done < length;) {
      const std::uint64_t at = offset + done;
      const std::span<char> piece = out.subspan(
          done, std::min<std::size_t>(kRetriedPieceBytes - at % kRetriedPieceBytes, length - done));
      const Result<std::size_t> got = file_->Read(at, piece);
      if (!got && got.error().code != ErrorCode::kIo) {
        return got.error();
      }
      std::ranges::fill(piece.subspan(got ? *got : 0), '\0');
      done += piece.size();
    }
    return length;
  }

  const std::unique_ptr<ReadableFile> file_;
};

}  // namespace

Result<std::unique_ptr<ReadableFile>> OriginalFiles::OpenReadable(const std::string& path) {
  FIRN_TRY_ASSIGN(std::unique_ptr<ReadableFile> file, base().OpenReadable(path));
  return std::unique_ptr<ReadableFile>(std::make_unique<ZeroFillingFile>(std::move(file)));
}

}  // namespace firn
