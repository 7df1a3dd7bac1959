// SPDX-License-Identifier: Apache-2.0
//
// Runs a RocksDBSource in a child process, and receives its entries through a socket.
//
// Wide columns can be read only through an undocumented call (rocksdb_columns.cc), which an unknown
// release of RocksDB may answer with a crash or a stray write. So the process that writes the new
// database never loads RocksDB. If the child dies, the current call fails, and the import cleans up
// as after any other error. Not thread-safe.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/coding.h"
#include "cli/common/child_process.h"
#include "cli/import/import_source.h"
#include "cli/import/message_socket.h"
#include "cli/import/rocksdb_source.h"

namespace firn::cli {

// After a call has failed, the object can only be destroyed.
class RocksDBProcess final : public ImportSource {
 public:
  struct Arguments {
    std::string library;  // Empty selects the newest installed release.
    std::string directory;
    RocksDBChoices choices;
  };

  // Call once, before any thread is started. Opens the database and prepares the source. The child
  // prints its own warnings, and keeps writers out until this object is destroyed.
  Result<void> Start(const Arguments& arguments, const ImportFlags& flags);
  // See RocksDBSource.
  Result<void> CheckUnrecordedTtl();

  std::vector<SourceFamily> Families() const override { return families_; }
  Result<void> ForEach(std::size_t family, const Visitor& visit) override;

 private:
  Result<void> Call(std::string_view request, const Visitor& visit);
  Result<void> ReceiveReply(const Visitor& visit);
  Result<void> VisitEntries(Decoder& message, const Visitor& visit);
  Error AwaitFailedChild();
  Error ChildError(const std::string& what_it_did) const;

  std::string directory_;
  std::string library_ = "RocksDB's library";
  std::vector<SourceFamily> families_;
  std::set<std::string> losses_;  // Owns the text of each SourceEntry::loss.
  MessageSocket socket_;
  ChildProcess child_;
};

}  // namespace firn::cli
