// SPDX-License-Identifier: Apache-2.0
//
// Reads a RocksDB database with RocksDB's own code, without changing any of its files. Keeps
// writers out meanwhile. Not thread-safe.
#pragma once

#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cli/import/rocksdb_columns.h"
#include "cli/import/rocksdb_library.h"
#include "cli/import/rocksdb_options_file.h"
#include "env/posix_descriptor.h"
#include "firn/result.h"

namespace firn::cli {

class RocksDBReader {
 public:
  // A plain value is one column without a name.
  using Visitor =
      std::function<Result<void>(std::string_view key, std::span<const RocksDBColumn> columns)>;

  // `merges_with_builtins` confirms that an ambiguous name of a merge operator means RocksDB's own.
  RocksDBReader(RocksDBLibrary library, bool merges_with_builtins)
      : merges_with_builtins_(merges_with_builtins), api_(std::move(library)), columns_(api_) {}

  // Call once. Returns kBusy if a program has the database open for writing. Unless it is empty,
  // `log_directory` overrides the option wal_dir.
  Result<void> Open(const std::string& directory, const std::string& log_directory);

  const std::vector<std::string>& families() const { return names_; }
  const RocksDBOptionsFile& options() const { return options_; }
  const std::string& directory() const { return directory_; }
  const std::string& log_directory() const { return log_directory_; }
  bool IsReversed(std::string_view family) const;
  bool HasTimestamps(std::string_view family) const;

  // Visits the live entries of a column family in its order or against it, and stops at the first
  // error. Of versions with timestamps, it visits the latest.
  Result<void> ForEach(std::size_t family, bool goes_backward, const Visitor& visit);

 private:
  using Object = std::unique_ptr<void, void (*)(void*)>;

  Result<void> Lock();
  Result<void> CheckLogDirectory() const;
  Result<void> ListFamilies(const void* options);
  Result<void> OpenFamilies(void* options, const std::vector<const void*>& family_options);
  // Frees RocksDB's message, and returns it with advice.
  Result<void> Check(char* error, const std::string& where) const;
  std::string ComparatorAdvice() const;
  std::string MergeAdvice() const;

  const bool merges_with_builtins_;
  const RocksDBLibrary api_;
  const RocksDBColumns columns_;
  std::string directory_;
  std::string log_directory_;
  RocksDBOptionsFile options_;
  std::string options_error_;         // Why the library cannot load the OPTIONS file, if it cannot.
  std::string unconfirmed_operator_;  // The name of a merge operator that is not applied.
  posix::Descriptor lock_;
  std::vector<std::string> names_;
  Object env_{nullptr, nullptr};
  Object database_{nullptr, nullptr};
  std::vector<Object> handles_;  // In the order of names_.
};

}  // namespace firn::cli
