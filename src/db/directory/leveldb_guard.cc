// SPDX-License-Identifier: Apache-2.0
#include "db/directory/leveldb_guard.h"

#include <utility>
#include <vector>

#include "base/check.h"
#include "db/directory/directory.h"
#include "db/directory/directory_format.h"
#include "db/version/manifest.h"
#include "db/version/superblock.h"
#include "env/forwarding_file_system.h"

namespace firn {
namespace {

// LevelDB takes this for the path of its manifest, and quotes it in the error. A path below a file
// is an I/O error; a missing file would be corruption, which some programs repair automatically.
constexpr std::string_view kLockOut =
    "SUPER/ this is a Firn database: start the program with LD_PRELOAD=libfirn-leveldb.so\n";
constexpr std::string_view kArchiveOfRepairDB = "lost";
constexpr std::string_view kSavedDirectoryName = "leveldb.saved";

Result<void> Tolerate(ErrorCode code, Result<void> result) {
  return !result && result.error().code == code ? Result<void>() : std::move(result);
}

std::string SparePath(const std::string& directory, std::string_view name) {
  return JoinPath(JoinPath(directory, kGuardDirectoryName), name);
}

// Returns the path of the manifest, or of its spare if LevelDB has deleted or replaced it.
std::string FindManifest(FileSystem& files, const std::string& directory, std::string_view name) {
  std::string own = JoinPath(directory, name);
  for (const std::string& path :
       {own, SparePath(directory, name), JoinPath(JoinPath(directory, kArchiveOfRepairDB), name)}) {
    if (IsFirnManifest(files, path)) {
      return path;
    }
  }
  return own;
}

// The program may have written to that database. CURRENT goes last, so that a crash is resumed.
Result<void> SaveLevelDBFiles(FileSystem& files, const std::string& directory) {
  FIRN_TRY(Superblock::Read(files, directory));  // Otherwise the directory may be LevelDB's own.
  FIRN_TRY_ASSIGN(std::vector<std::string> names, files.List(directory));
  std::erase_if(names, [&](const std::string& name) {
    return ParseManifestName(name) ? IsFirnManifest(files, JoinPath(directory, name))
                                   : !IsLevelDBDataFile(name) || name == kGuardDirectoryName;
  });
  names.emplace_back(kCurrentFileName);
  const std::string saved = JoinPath(directory, kSavedDirectoryName);
  FIRN_TRY(Tolerate(ErrorCode::kAlreadyExists, files.CreateDirectory(saved)));
  for (const std::string& name : names) {
    FIRN_TRY(Tolerate(ErrorCode::kNotFound, files.Delete(JoinPath(saved, name))));
    FIRN_TRY(CopyFile(files, JoinPath(directory, name), files, JoinPath(saved, name)));
  }
  FIRN_TRY(files.SyncDirectory(saved));
  for (const std::string& name : names) {
    FIRN_TRY(files.Delete(JoinPath(directory, name)));
  }
  return {};
}

Result<void> WriteCurrent(FileSystem& files, const std::string& directory) {
  const std::string path = JoinPath(directory, kCurrentFileName);
  if (FileStartsWith(files, path, kLockOut)) {
    return {};
  }
  FIRN_TRY(Tolerate(ErrorCode::kNotFound, files.Delete(path)));  // From an interrupted attempt.
  FIRN_TRY_ASSIGN(const auto file, files.CreateAppendable(path));
  FIRN_TRY(file->Append(kLockOut));
  FIRN_TRY(file->Sync());
  FIRN_TRY(file->Close());
  return files.SyncDirectory(directory);
}

// A copy suffices, because only the writer that created a manifest appends to it.
Result<void> CopyCurrentManifest(FileSystem& files, const std::string& directory) {
  const Result<SuperSlot> super = Superblock::Read(files, directory);
  if (!super) {
    return {};  // The database is new, or opening it reports the damage.
  }
  const std::string name = ManifestFileName(super->durable.manifest);
  const std::string manifest = FindManifest(files, directory, name);
  const std::string spare = SparePath(directory, name);
  if (files.OpenReadable(spare) || !IsFirnManifest(files, manifest)) {
    return {};
  }
  if (const Result<std::uint64_t> copied = CopyFile(files, manifest, files, spare); !copied) {
    static_cast<void>(files.Delete(spare));
    return copied.error();
  }
  return files.SyncDirectory(JoinPath(directory, kGuardDirectoryName));
}

class SpareManifestFiles final : public ForwardingFileSystem {
 public:
  SpareManifestFiles(std::shared_ptr<FileSystem> files, std::string directory)
      : ForwardingFileSystem(std::move(files)), directory_(std::move(directory)) {}

  Result<std::unique_ptr<ReadableFile>> OpenReadable(const std::string& path) override {
    const std::string_view name = NameIn(path);
    return base().OpenReadable(ParseManifestName(name) ? FindManifest(base(), directory_, name)
                                                       : path);
  }

  // The database also works without a spare, for example on a file system without hard links.
  Result<std::unique_ptr<AppendableFile>> CreateAppendable(const std::string& path) override {
    Result<std::unique_ptr<AppendableFile>> file = base().CreateAppendable(path);
    if (file && ParseManifestName(NameIn(path))) {
      static_cast<void>(LinkSpare(path));
    }
    return file;
  }

 private:
  static std::string_view NameIn(std::string_view path) { return path.substr(path.rfind('/') + 1); }

  // Keeps only one other spare: that of the manifest which SUPER still names.
  Result<void> LinkSpare(const std::string& manifest) {
    const Result<SuperSlot> super = Superblock::Read(base(), directory_);
    const std::string guard = JoinPath(directory_, kGuardDirectoryName);
    FIRN_TRY_ASSIGN(const std::vector<std::string> spares, base().List(guard));
    for (const std::string& spare : spares) {
      if (spare == NameIn(manifest) ||
          (super && spare != ManifestFileName(super->durable.manifest))) {
        FIRN_TRY(base().Delete(JoinPath(guard, spare)));
      }
    }
    FIRN_TRY(base().Link(manifest, JoinPath(guard, NameIn(manifest))));
    return base().SyncDirectory(guard);
  }

  const std::string directory_;
};

}  // namespace

// A crash may leave Firn's own file incomplete.
bool HasForeignCurrent(FileSystem& files, const std::string& directory) {
  const Result<std::string> current = ReadWholeFile(files, JoinPath(directory, kCurrentFileName));
  return current ? !kLockOut.starts_with(*current) : current.error().code != ErrorCode::kNotFound;
}

Result<void> LockOutLevelDB(FileSystem& files, const std::string& directory) {
  if (HasForeignCurrent(files, directory)) {
    if (!FileStartsWith(files, JoinPath(directory, kCurrentFileName), "MANIFEST-")) {
      return {};  // Not LevelDB's either, so it may be the user's file.
    }
    FIRN_TRY(SaveLevelDBFiles(files, directory));
  }
  FIRN_TRY(WriteCurrent(files, directory));
  FIRN_TRY(Tolerate(ErrorCode::kAlreadyExists,
                    files.CreateDirectory(JoinPath(directory, kGuardDirectoryName))));
  return CopyCurrentManifest(files, directory);
}

Result<void> RemoveLevelDBGuard(FileSystem& files, const std::string& directory) {
  const std::string guard = JoinPath(directory, kGuardDirectoryName);
  const Result<std::vector<std::string>> spares = files.List(guard);
  if (!spares) {
    return Tolerate(ErrorCode::kNotFound, spares.error());
  }
  for (const std::string& path : {JoinPath(directory, "LOG"), JoinPath(directory, "LOG.old")}) {
    FIRN_TRY(Tolerate(ErrorCode::kNotFound, files.Delete(path)));
  }
  for (const std::string& spare : *spares) {
    FIRN_TRY(files.Delete(JoinPath(guard, spare)));
  }
  return files.DeleteDirectory(guard);
}

std::shared_ptr<FileSystem> WithSpareManifests(std::shared_ptr<FileSystem> files,
                                               std::string directory) {
  return std::make_shared<SpareManifestFiles>(std::move(files), std::move(directory));
}

}  // namespace firn
