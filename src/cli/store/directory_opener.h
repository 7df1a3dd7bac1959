// SPDX-License-Identifier: Apache-2.0
//
// Opens an embedded database for a command, together with its archive if tables are only there.
// A database that has all its tables never makes a request, unless --archive is given.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "cli/archive/key_flag.h"
#include "cli/common/command_line.h"
#include "db/engine.h"
#include "firn/database.h"
#include "firn/object_store.h"
#include "firn/options.h"
#include "firn/result.h"

namespace firn::cli {

class DirectoryOpener {
 public:
  // Declares the flags for the archive. The result lives as long as the command.
  static const DirectoryOpener& AddTo(const Command& command);
  // Likewise, and declares --keep-changes.
  static const DirectoryOpener& AddToWriter(const Command& command);

  // Unless it is read-only, a database that is opened with its archive continues it, and one that
  // is opened without warns. Either takes the recorded options of the database's program in place
  // of the defaults in `options`, and leaves that record as it is.
  Result<Database> Open(const std::string& directory, const Options& options) const;
  Result<std::shared_ptr<Engine>> OpenEngine(Environment environment, const std::string& directory,
                                             Options options) const;
  // Returns the engine of a Reader that advances only with CatchUp. Takes no lock, and changes no
  // file.
  Result<std::shared_ptr<Engine>> Follow(const std::string& directory, Options options) const;
  // Opens read-only, or follows a running writer.
  Result<std::shared_ptr<Engine>> OpenUnchanged(const std::string& directory) const;

  // Returns the database's archive, for reading, even if all tables are local.
  Result<std::shared_ptr<ObjectStore>> OpenArchive(const std::string& directory) const;

  // Returns an opener that uses --archive only if tables are cold. To continue an archive may take
  // it from its writer, which a command must not do if the flag names what it reads.
  const DirectoryOpener& ForReadingArchive() const;

  // Returns an opener for a command that rewrites tables, with the value of its --compression.
  const DirectoryOpener& ForCompaction(std::optional<Compression> compression) const;

  // The values of --archive and --archive-key-file.
  const std::string& archive_flag() const { return url_; }
  Result<encryption::OptionalKey> ReadKey() const;
  // Requires that --keep-changes is given.
  Result<std::chrono::seconds> ReadKeepChanges() const;

 private:
  struct Archive;
  explicit DirectoryOpener(const Command& command);
  Result<Archive> FindArchive(const std::string& directory, const Options& options) const;
  Result<std::shared_ptr<Engine>> FollowOnce(const std::string& path, const Options& options) const;
  Result<void> AdoptForWriting(const std::string& directory, Environment& environment,
                               Options& options) const;
  void Warn(const std::string& text) const;
  void WarnIfArchived(const std::string& directory) const;

  const Command command_;
  const std::string* keep_changes_ = nullptr;  // Null without the flag.
  const std::string& url_;
  const KeyFlag key_flag_;
  bool continues_archive_ = true;
  std::optional<Compression> compression_;
  mutable encryption::OptionalKey key_;  // Once it has been read.
};

// For how long the database's last writer keeps changes. With 0, it keeps none.
Result<std::chrono::seconds> ReadChangeRetention(const std::string& directory);

// Returns the local limit of the database's last open with an archive, or 0.
std::uint64_t ReadLocalLimit(const std::string& directory);

// Returns the URL of the archive that the database names, if that suffices to read it.
Result<std::string> ReadArchiveUrl(const std::string& directory);

}  // namespace firn::cli
