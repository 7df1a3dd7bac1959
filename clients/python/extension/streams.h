// SPDX-License-Identifier: Apache-2.0
//
// firn.BulkLoad ingests sorted keys, and firn.ChangeStream iterates over past writes.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <string_view>
#include <utility>

#include "database.h"
#include "firn/bulk_load.h"
#include "firn/change_stream.h"

namespace firn::python {

// A C++ object with a mutex that serializes Python threads.
template <typename Stream>
struct Guarded {
  explicit Guarded(Stream begun) : stream(std::move(begun)) {}
  Guarded(Guarded&& other) noexcept : stream(std::move(other.stream)) {}

  std::mutex mutex;
  Stream stream;
};

// A context manager that finishes the load unless the block raises.
class HeldBulkLoad {
 public:
  explicit HeldBulkLoad(const Database& database);

  void Put(std::string_view key, std::string_view value) const;
  void Finish();
  void Discard() { load_->End(); }
  bool has_ended() const { return load_->has_ended(); }

 private:
  std::shared_ptr<Held<Guarded<BulkLoad>>> load_;
};

// An iterator that can be resumed after exhaustion to get newer changes.
class HeldChangeStream {
 public:
  HeldChangeStream(const Database& database, std::uint64_t sequence);

  py::object Next() const;

 private:
  std::shared_ptr<Held<Guarded<ChangeStream>>> changes_;
};

void DefineStreams(py::module_& module);

}  // namespace firn::python
