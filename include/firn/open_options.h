// SPDX-License-Identifier: Apache-2.0
//
// Everything that a database is opened with, and every way to open one:
//
//   firn::OpenOptions options({.memory_budget_bytes = 1 << 30});
//   options.SetMergeOperator("tags", {.merge = Join}).SetArchiveStore(store);
//   firn::Result<firn::Database> database = options.Open("/var/lib/app");
//   firn::Result<firn::Reader> reader = options.OpenReader("/var/lib/app");
//
// The contents are opaque, so a release can add options without a rebuild of the programs that use
// it. Database::Open and the other functions that take Options are shorthands for this class.
#pragma once

#include <chrono>
#include <concepts>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "firn/archive.h"
#include "firn/database.h"
#include "firn/object_store.h"
#include "firn/options.h"
#include "firn/reader.h"
#include "firn/result.h"

namespace firn {
struct OptionValues;
}  // namespace firn

#pragma GCC visibility push(default)
namespace firn {

// Holds every option of a database, and opens writers, readers and archives with them. Copies are
// independent, and an open database does not refer to its OpenOptions. The const member functions
// are thread-safe.
class OpenOptions {
 public:
  // Starts with the defaults.
  OpenOptions();
  // Starts with `options`, and with the defaults of all other options.
  explicit OpenOptions(const Options& options);

  OpenOptions(const OpenOptions& other);
  OpenOptions& operator=(const OpenOptions& other);
  ~OpenOptions();

  // Returns the options that are members of the struct Options, so that you can change them.
  Options& options();
  // Returns the options that are members of the struct Options.
  const Options& options() const;

  // Sets the merge operator of one keyspace, which need not exist yet. The empty name is the
  // database itself.
  OpenOptions& SetMergeOperator(std::string_view keyspace, const MergeOperator& merge_operator);
  // Replaces all merge operators.
  OpenOptions& SetMergeOperators(const MergeOperators& merge_operators);

  // Makes Open archive the database continuously (firn/archive.h). Readers and restores ignore it.
  // Replaces all options of the archive, including those that were set by name.
  OpenOptions& SetArchive(const ArchiveOptions& archive);
  // Makes Open archive the database continuously in `store`, and keeps the other ArchiveOptions.
  // Null turns the archive off.
  OpenOptions& SetArchiveStore(const std::shared_ptr<ObjectStore>& store);

  // Sets how often a reader looks for new writes: see ReaderOptions. The other ways to open ignore
  // it.
  OpenOptions& SetPollInterval(std::chrono::milliseconds interval);
  // Sets the place and size of the cache of an archive's reader: see ArchiveReaderOptions. The
  // other ways to open ignore it.
  OpenOptions& SetArchiveReaderCache(const std::string& directory, std::uint64_t bytes);

  // Sets an integer or boolean option by the name that the manual and the other languages use.
  // After an unknown name or a value of the wrong type, every function that opens or restores
  // returns kInvalidArgument and names the option.
  template <std::integral Integer>
  OpenOptions& Set(std::string_view name, Integer value) {
    if constexpr (std::same_as<Integer, bool>) {
      return SetBoolean(name, value);
    } else if constexpr (std::signed_integral<Integer>) {
      return SetSigned(name, value);
    } else {
      return SetUnsigned(name, value);
    }
  }
  // Sets an option by name to a real number.
  OpenOptions& Set(std::string_view name, double value);
  // Sets an option by name to a duration.
  OpenOptions& Set(std::string_view name, std::chrono::milliseconds value);
  // Sets an option by name to a string, which may hold any bytes. A string also names the value of
  // an enumeration: Set("compression", "zstd").
  OpenOptions& Set(std::string_view name, std::string_view value);

  // Opens the database in a directory or at a cluster's URL. Database::Open lists the errors.
  Result<Database> Open(const std::string& directory) const;
  // Opens a reader that follows a writer in another process. Reader::Open lists the errors.
  Result<Reader> OpenReader(const std::string& directory) const;

  // Opens a reader that follows an archive, like the function in firn/archive_reader.h.
  Result<Reader> OpenArchiveReader(const std::shared_ptr<ObjectStore>& store) const;
  // Opens a past state of an archive read-only, like the function in firn/archive.h.
  Result<Database> OpenArchiveAt(const std::shared_ptr<ObjectStore>& store, const Moment& moment,
                                 const std::string& scratch_directory) const;
  // Restores an archive into `directory`, like the function in firn/archive.h. Replays the log with
  // the threads that the options allow, and ignores the options that tune a database.
  Result<ArchivePoint> RestoreArchive(const std::shared_ptr<ObjectStore>& store,
                                      const std::string& directory,
                                      const Moment& moment = {}) const;

  // For Firn's own bindings.
  [[gnu::visibility("hidden")]] OptionValues& values();

 private:
  OpenOptions& SetBoolean(std::string_view name, bool value);
  OpenOptions& SetSigned(std::string_view name, std::int64_t value);
  OpenOptions& SetUnsigned(std::string_view name, std::uint64_t value);

  std::unique_ptr<OptionValues> values_;  // Never null.
};

}  // namespace firn
#pragma GCC visibility pop
