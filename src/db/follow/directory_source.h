// SPDX-License-Identifier: Apache-2.0
//
// Follows a writer through its directory. SUPER tells of each change of the tree: the writer
// rewrites it after an edit is durable, and before it deletes any file
// (docs/internals/format/manifest.md).
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "db/follow/follow_source.h"
#include "env/file_system.h"

namespace firn {

// Called for a table that the disk lacks. Returns whether the reader's TableTier has it now.
using ColdTableFinder = std::function<Result<bool>(const TableName& name)>;

// `directory` must be canonical. Only one of the real file system can be watched.
std::unique_ptr<FollowSource> MakeDirectorySource(std::shared_ptr<FileSystem> files,
                                                  std::string directory,
                                                  ColdTableFinder find_cold = {});

}  // namespace firn
