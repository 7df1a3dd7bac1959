// SPDX-License-Identifier: Apache-2.0
//
// Decides who may read the files and directories that Firn creates.
//
// A new entry is private to its owner, unless it has a *model*: an existing entry of the same
// database or archive. It is then as readable as the model, less the umask. So nothing is open by
// default, not even inside an open directory, and what an owner has shared with `chmod -R` stays
// shared while the writer adds files. What root creates gets the model's owner, who would otherwise
// be locked out. Thread-safe.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "env/file_system.h"
#include "env/posix_descriptor.h"
#include "firn/result.h"

namespace firn::posix {

// The model of a file in a database is the SUPER beside it, which a copy writes last.
std::string DefaultModelOf(const std::string& path);

// Like OpenDescriptor with O_CREAT. `model` may be empty or missing.
Result<Descriptor> CreateFileLike(const std::string& model, std::string_view operation,
                                  const std::string& path, int flags);
Result<void> CreateDirectoryLike(const std::string& model, const std::string& path);

// Like PosixFileSystem, but all new files and directories have this model.
std::shared_ptr<FileSystem> FileSystemWithModel(std::string model);

}  // namespace firn::posix
