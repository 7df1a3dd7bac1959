// SPDX-License-Identifier: Apache-2.0
//
// Reads the columns of a wide-column entity, for which RocksDB's C API has no function. With an
// unknown release, any call may crash, so only the child of RocksDBProcess may use this class.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>

#include "cli/import/rocksdb_library.h"
#include "firn/result.h"

namespace firn::cli {

// Laid out like rocksdb::Slice and rocksdb::WideColumn.
struct RocksDBSlice {
  std::string_view view() const { return {data, size}; }

  const char* data;
  std::size_t size;
};
struct RocksDBColumn {
  RocksDBSlice name;
  RocksDBSlice value;
};

class RocksDBColumns {
 public:
  explicit RocksDBColumns(const RocksDBLibrary& api);

  // The columns at a valid iterator, whose value is `value`. A plain value is one column without a
  // name. Fails if the library does not answer as expected.
  Result<std::span<const RocksDBColumn>> At(const void* iterator, std::string_view value) const;

 private:
  std::size_t slot_ = 0;  // The position of Iterator::columns among the virtual functions.
};

}  // namespace firn::cli
