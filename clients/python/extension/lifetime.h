// SPDX-License-Identifier: Apache-2.0
//
// Keeps a database open for the objects derived from a temporary handle, as in
// firn.open(path).keyspace(name). Requires the GIL.
//
// A handle is temporary if nothing was read or written while it lived. Programs drop any other
// handle in order to close the database, even if a variable still has one of its keyspaces.
#pragma once

#include <memory>
#include <utility>

#include "firn/database.h"
#include "gil.h"

namespace firn::python {

class Lifetime {
 public:
  explicit Lifetime(std::shared_ptr<firn::Database> database) : database_(std::move(database)) {}
  Lifetime(const Lifetime&) = delete;
  Lifetime& operator=(const Lifetime&) = delete;
  ~Lifetime() {
    DestroyWithoutGil([this] { database_.reset(); });
  }

  void NoteUse() { is_used_ = true; }
  // Call while the handle still has its own reference to the database.
  void OnHandleDropped() {
    if (is_used_) {
      database_.reset();
    }
  }

 private:
  std::shared_ptr<firn::Database> database_;
  bool is_used_ = false;
};

}  // namespace firn::python
