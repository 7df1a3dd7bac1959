// SPDX-License-Identifier: Apache-2.0
//
// The archives that a directory has left for another URL, and still owns (I-A26).
//
// A local record describes one archive: its pieces, manifests and objects. Applied to another, it
// would name the wrong tables and overlook a successor. So each new archive gets an id of its own,
// which also keeps earlier releases from confusing the two, and the directory keeps the record of
// the one that it leaves. On a return, that record applies again. The time in between then looks
// like opens without an archive, and the usual rules decide whether the directory is behind.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "archive/format/archive_manifest.h"
#include "archive/format/local_record.h"

namespace firn {

// Starts the names of the files for the archives with this id. Any such file shows that they belong
// to the directory, even if it is damaged, or a person has created it.
std::string FormerArchivePrefix(std::uint64_t database_id);

// Skips the files that hold no intact record.
Result<std::vector<LocalRecord>> ReadFormerRecords(FileSystem& files, const std::string& directory);
// These two require the directory's lock.
Result<void> KeepFormerRecord(FileSystem& files, const std::string& directory, LocalRecord record);
void DeleteFormerRecord(FileSystem& files, const std::string& directory, const LocalRecord& record);

// Returns the record that describes the archive in `store`, or null if none has its id. Of equally
// good records, it returns the first.
Result<const LocalRecord*> ChooseRecord(ArchiveStore& store, const ArchiveManifest& newest,
                                        std::vector<const LocalRecord*> records);

}  // namespace firn
