// SPDX-License-Identifier: Apache-2.0
//
// The read-only mapping interface shared by databases, keyspaces, snapshots and transactions.
#pragma once

#include <memory>
#include <string_view>

#include "firn/database.h"
#include "held.h"
#include "scan.h"

namespace firn::python {

class Reader {
 public:
  explicit Reader(std::shared_ptr<Family> family) : family_(std::move(family)) {}
  Reader(const Reader&) = default;
  Reader& operator=(const Reader&) = delete;
  virtual ~Reader() = default;

  // Returns None if the key does not exist.
  virtual py::object Get(std::string_view key) const = 0;
  virtual Iterator NewIterator(const ScanOptions& options) const = 0;

  std::unique_ptr<Scan> NewScan(const ScanOptions& options, Scan::Yields yields) const;

 protected:
  // How many entries a scan reads before it yields the first. Each later fetch doubles that.
  virtual std::size_t FirstFetch() const { return 16; }
  const std::shared_ptr<Family>& family() const { return family_; }

 private:
  std::shared_ptr<Family> family_;
};

// Like Database::Get. Reads the latest state if `snapshot` is null.
py::object ReadOne(const firn::Database& database, std::string_view key, const Snapshot* snapshot);

void DefineReader(py::module_& module);

}  // namespace firn::python
