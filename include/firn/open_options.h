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

// A value: copies are independent, and an open database does not refer to it. The const member
// functions are thread-safe.
class OpenOptions {
 public:
  OpenOptions();
  explicit OpenOptions(const Options& options);
  OpenOptions(const OpenOptions& other);
  OpenOptions& operator=(const OpenOptions& other);
  ~OpenOptions();

  Options& options();
  const Options& options() const;

  // The empty name is the database itself. The keyspace need not exist yet.
  OpenOptions& SetMergeOperator(std::string_view keyspace, const MergeOperator& merge_operator);
  // Replaces all merge operators.
  OpenOptions& SetMergeOperators(const MergeOperators& merge_operators);

  // Makes Open archive the database continuously (firn/archive.h). Readers and restores ignore it.
  // Replaces all options of the archive, including those that were set by name.
  OpenOptions& SetArchive(const ArchiveOptions& archive);
  // As above, but keeps the other ArchiveOptions. Null turns the archive off.
  OpenOptions& SetArchiveStore(const std::shared_ptr<ObjectStore>& store);

  // For readers: see ReaderOptions and ArchiveReaderOptions. The other ways to open ignore them.
  OpenOptions& SetPollInterval(std::chrono::milliseconds interval);
  OpenOptions& SetArchiveReaderCache(const std::string& directory, std::uint64_t bytes);

  // Sets any option by the name that the manual and the other languages use. A string may hold any
  // bytes, and also names the value of an enumeration: Set("compression", "zstd"). After an unknown
  // name or a value of the wrong type, every function below returns kInvalidArgument and names it.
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
  OpenOptions& Set(std::string_view name, double value);
  OpenOptions& Set(std::string_view name, std::chrono::milliseconds value);
  OpenOptions& Set(std::string_view name, std::string_view value);

  // See Database::Open and Reader::Open.
  Result<Database> Open(const std::string& directory) const;
  Result<Reader> OpenReader(const std::string& directory) const;

  // See the functions of the same names in firn/archive_reader.h and firn/archive.h.
  Result<Reader> OpenArchiveReader(const std::shared_ptr<ObjectStore>& store) const;
  Result<Database> OpenArchiveAt(const std::shared_ptr<ObjectStore>& store, const Moment& moment,
                                 const std::string& scratch_directory) const;
  // Replays the log with the threads that the options allow. Ignores the tuning of the database.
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
