// SPDX-License-Identifier: Apache-2.0
//
// No documented interface can replace this file. Up to release 11, the C API returns only the
// default column of an entity, and neither it nor a table's properties reveal that there are
// others. The C++ API has no stable ABI, so it would tie the program to one release.
//
// An iterator of the C API begins with a pointer to a rocksdb::Iterator. The place of columns()
// among its virtual functions differs between releases, and some builds hide its symbol, but from
// 7.7 to 11 it directly follows value(). The place of value() is found by passing the C API an
// iterator whose virtual functions each return their own place. If a release has another function
// there, its result does not match the value that the C API returns, and the import stops.
#include "cli/import/rocksdb_columns.h"

#include <array>
#include <utility>

#include "base/check.h"
#include "base/fork.h"

namespace firn::cli {
namespace {

template <std::size_t Slot>
RocksDBSlice ReportSlot(const void* /*self*/) {
  return {"", Slot};
}

template <std::size_t... Slots>
std::size_t FindValueSlot(const RocksDBLibrary& api, std::index_sequence<Slots...> /*slots*/) {
  FIRN_CHECK(ForkGeneration() > 0);
  const std::array functions = {&ReportSlot<Slots>...};
  const void* const object = static_cast<const void*>(functions.data());
  const void* const iterator = static_cast<const void*>(&object);
  std::size_t slot = 0;
  api.iter_value(static_cast<const void*>(&iterator), &slot);
  return slot;
}

// How both libstdc++ and libc++ begin a vector.
struct ColumnVector {
  const RocksDBColumn* begin;
  const RocksDBColumn* end;
};

}  // namespace

RocksDBColumns::RocksDBColumns(const RocksDBLibrary& api)
    : slot_(FindValueSlot(api, std::make_index_sequence<48>()) + 1) {}

Result<std::span<const RocksDBColumn>> RocksDBColumns::At(const void* iterator,
                                                          std::string_view value) const {
  using Function = const ColumnVector* (*)(const void* self);
  const void* const object = *static_cast<const void* const*>(iterator);
  const Function* const functions = *static_cast<const Function* const*>(object);
  const ColumnVector* const vector = functions[slot_](object);
  const std::span<const RocksDBColumn> columns(vector->begin, vector->end);
  const bool has_default = !columns.empty() && columns.front().name.size == 0;
  if (value != (has_default ? columns.front().value.view() : "")) {
    return Error{ErrorCode::kUnsupported,
                 "cannot tell wide columns from plain values with this release of RocksDB: name "
                 "one from 7.8 to 11 with --library"};
  }
  return columns;
}

}  // namespace firn::cli
