// SPDX-License-Identifier: Apache-2.0
//
// Lets a reader follow an archive.
#pragma once

#include <memory>

#include "archive/setup/archive_setup.h"
#include "db/open_reader.h"
#include "firn/archive_reader.h"

namespace firn {

// Uses the store and the scheduler of `setup`. The cache directory is on `disk`.
Result<Followed> FollowArchive(ArchiveSetup setup, const std::shared_ptr<FileSystem>& disk,
                               const Options& options, const ArchiveReaderOptions& reader_options);

}  // namespace firn
