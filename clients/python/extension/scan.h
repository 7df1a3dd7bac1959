// SPDX-License-Identifier: Apache-2.0
//
// A Python iterator over entries, keys or values. It fetches in batches with the GIL released.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "firn/database.h"
#include "held.h"

namespace firn::python {

class Scan {
 public:
  enum class Yields : std::uint8_t { kEntries, kKeys, kValues };

  Scan(std::shared_ptr<Held<Iterator>> iterator, bool reverse, Yields yields,
       std::size_t first_fetch)
      : iterator_(std::move(iterator)), reverse_(reverse), yields_(yields), fetches_(first_fetch) {}

  // Raises StopIteration at the end.
  py::object Next();
  // Whether the scan is exhausted.
  bool done();

 private:
  struct Ends {
    std::size_t key;
    std::size_t value;
  };

  void Fetch();
  Result<void> FetchFrom(Iterator& iterator);

  std::shared_ptr<Held<Iterator>> iterator_;
  const bool reverse_;
  const Yields yields_;
  bool has_begun_ = false;
  bool is_fetching_ = false;
  std::size_t fetches_;  // Entries per fetch. Starts small for short scans, then grows.

  // The fetched keys and values, concatenated.
  std::string bytes_;
  std::vector<Ends> entries_;
  std::size_t next_ = 0;
  std::size_t begin_ = 0;  // Offset of the next entry in bytes_.
};

}  // namespace firn::python
