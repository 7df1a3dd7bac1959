// SPDX-License-Identifier: Apache-2.0
//
// An iterator of Python over entries, keys or values. It fetches many at once, without the GIL.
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

  // StopIteration at the end.
  py::object Next();
  // Whether nothing comes any more.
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
  std::size_t fetches_;  // Entries: a short scan reads little in vain, a long one goes fast.

  // What was fetched, back to back.
  std::string bytes_;
  std::vector<Ends> entries_;
  std::size_t next_ = 0;
  std::size_t begin_ = 0;  // Of the next one's bytes.
};

}  // namespace firn::python
