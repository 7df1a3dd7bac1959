// SPDX-License-Identifier: Apache-2.0
//
// Protects a database of a LevelDB program from LevelDB itself, which runs whenever the program is
// started without libfirn-leveldb. Each of LevelDB's entry points needs its own obstacle:
//
//   Open       reads CURRENT, which names a manifest that cannot exist.
//   RepairDB   first writes 000001.dbtmp, which is a directory. So does creating a database.
//   DestroyDB  cannot be stopped from deleting CURRENT and the manifests, so that directory holds a
//              spare link to each manifest.
//
// Earlier releases wrote only CURRENT. There RepairDB moves the manifests to lost/, where they
// serve as spares too. See docs/internals/format/manifest.md.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "env/file_system.h"
#include "firn/result.h"

namespace firn {

inline constexpr std::string_view kCurrentFileName = "CURRENT";
// Creating this directory makes the next writable open set up the rest.
inline constexpr std::string_view kGuardDirectoryName = "000001.dbtmp";

// Whether there is a CURRENT file that Firn has not written.
bool HasForeignCurrent(FileSystem& files, const std::string& directory);

// Sets up or renews the guard. Moves a database that LevelDB has created in the directory to
// leveldb.saved/. No writer may have the database open.
Result<void> LockOutLevelDB(FileSystem& files, const std::string& directory);

// Removes the guard directory and LevelDB's event logs. Succeeds if there are none.
Result<void> RemoveLevelDBGuard(FileSystem& files, const std::string& directory);

// Returns a file system that links each new manifest of `directory` as a spare, and reads the spare
// of a manifest that is missing or replaced.
std::shared_ptr<FileSystem> WithSpareManifests(std::shared_ptr<FileSystem> files,
                                               std::string directory);

}  // namespace firn
