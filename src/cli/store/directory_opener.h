// SPDX-License-Identifier: Apache-2.0
//
// Opens an embedded database for a command, together with its archive if tables are only there.
// A database that has all its tables never makes a request, unless --archive is given.
#pragma once

#include <memory>
#include <string>

#include "cli/archive/key_flag.h"
#include "cli/common/command_line.h"
#include "db/engine.h"
#include "firn/database.h"
#include "firn/options.h"
#include "firn/result.h"

namespace firn::cli {

class DirectoryOpener {
 public:
  // Declares the flags for the archive. The result lives as long as the command.
  static const DirectoryOpener& AddTo(const Command& command);

  // Unless it is read-only, a database that is opened with its archive continues it.
  Result<Database> Open(const std::string& directory, const Options& options) const;
  Result<std::shared_ptr<Engine>> OpenEngine(const Environment& environment,
                                             const std::string& directory,
                                             const Options& options) const;
  // Returns the engine of a Reader that advances only with CatchUp. Takes no lock, and changes no
  // file.
  Result<std::shared_ptr<Engine>> Follow(const std::string& directory, Options options) const;

 private:
  struct Archive;
  explicit DirectoryOpener(const Command& command);
  Result<Archive> FindArchive(const std::string& directory, const Options& options) const;
  Result<std::shared_ptr<Engine>> FollowOnce(const std::string& path, const Options& options) const;

  const std::string& url_;
  const KeyFlag key_flag_;
  mutable encryption::OptionalKey key_;  // Once it has been read.
};

}  // namespace firn::cli
