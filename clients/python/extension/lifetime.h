// SPDX-License-Identifier: Apache-2.0
//
// Keeps a database open while the program has its handle or an object derived from that, as in
// firn.open(path).keyspace(name). Requires the GIL.
//
// Programs also drop a handle in order to open its directory again, while a variable still has one
// of its keyspaces. Such a database is abandoned: its handle is gone, and nothing has used it
// since.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "firn/database.h"

namespace firn::python {

class Lifetime : public std::enable_shared_from_this<Lifetime> {
 public:
  explicit Lifetime(std::shared_ptr<firn::Database> database) : database_(std::move(database)) {}
  Lifetime(const Lifetime&) = delete;
  Lifetime& operator=(const Lifetime&) = delete;
  ~Lifetime();

  // Lets CloseAbandoned find the database once `handle` has expired.
  void RegisterWriter(const std::string& directory, std::weak_ptr<const void> handle);
  void NoteUse() { is_used_without_handle_ = handle_.expired(); }

  // Call before anything that needs the directory's lock.
  static void CloseAbandoned(const std::string& directory);

 private:
  std::shared_ptr<firn::Database> database_;
  std::weak_ptr<const void> handle_;
  bool is_used_without_handle_ = false;
};

}  // namespace firn::python
