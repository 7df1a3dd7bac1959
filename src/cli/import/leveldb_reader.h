// SPDX-License-Identifier: Apache-2.0
//
// Reads a LevelDB database with LevelDB's own code, without changing any of its files. Holds its
// lock meanwhile. Not thread-safe.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "firn/result.h"

namespace leveldb {
class DB;
class Env;
}  // namespace leveldb

namespace firn::cli {

class LevelDBReader {
 public:
  LevelDBReader();
  ~LevelDBReader();

  // Call once. Fails with kBusy, kCorruption, kInvalidArgument (a custom comparator) or kIo.
  Result<void> Open(const std::string& directory);

  // Visits all entries in order, and stops at the first error.
  Result<void> ForEach(
      const std::function<Result<void>(std::string_view key, std::string_view value)>& visit);

 private:
  const std::unique_ptr<leveldb::Env> memory_;
  const std::unique_ptr<leveldb::Env> overlay_;
  std::unique_ptr<leveldb::DB> database_;
};

}  // namespace firn::cli
