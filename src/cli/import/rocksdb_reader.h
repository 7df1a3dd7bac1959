// SPDX-License-Identifier: Apache-2.0
//
// Reads a RocksDB database with RocksDB's own code, without changing any of its files. Keeps
// writers out meanwhile. Not thread-safe.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cli/import/rocksdb_library.h"
#include "env/posix_descriptor.h"
#include "firn/result.h"

namespace firn::cli {

class RocksDBReader {
 public:
  using Visitor = std::function<Result<void>(std::string_view key, std::string_view value)>;

  explicit RocksDBReader(RocksDBLibrary library) : api_(std::move(library)) {}

  // Call once. Returns kBusy if a program has the database open for writing.
  Result<void> Open(const std::string& directory);

  const std::vector<std::string>& families() const { return names_; }
  // Whether DBWithTTL last opened the database. Each value then ends with its time of writing.
  bool has_ttl() const { return options_text_.find("TtlCompactionFilter") != std::string::npos; }

  // Visits the live entries of a column family in its order, and stops at the first error.
  Result<void> ForEach(std::size_t family, const Visitor& visit);

 private:
  using Object = std::unique_ptr<void, void (*)(void*)>;

  Result<void> Lock();
  Result<void> ReadDirectory();
  Result<void> ListFamilies(const void* options);
  Result<void> OpenFamilies(void* options, const std::vector<const void*>& family_options);
  std::string Option(std::string_view name) const;
  // Frees RocksDB's message, and returns it with advice.
  Result<void> Check(char* error, const std::string& where) const;

  const RocksDBLibrary api_;
  std::string directory_;
  std::string options_text_;  // The latest OPTIONS file, if there is one.
  bool has_logs_ = false;
  posix::Descriptor lock_;
  std::vector<std::string> names_;
  Object env_{nullptr, nullptr};
  Object database_{nullptr, nullptr};
  std::vector<Object> handles_;  // In the order of names_.
};

}  // namespace firn::cli
