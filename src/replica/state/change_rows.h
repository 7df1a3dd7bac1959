// SPDX-License-Identifier: Apache-2.0
//
// The rows of the change feed (docs/internals/format/replica-state.md, "Changes"). Each expires,
// and names the revision of the change before it. A follower thus knows whether it has missed one,
// although revisions have gaps (I-R47).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "replica/state/database_row.h"
#include "replica/state/group_batch.h"
#include "replica/types/database_commands.h"

namespace firn {

inline constexpr std::string_view kChangeRowPrefix =
    "\xff\xff\xff\xff"
    "c";

// The mutations of one command, or a part of them.
struct ChangeRow {
  std::uint64_t previous = 0;  // The revision of the change before the first.
  UnixTime time{0};
  bool ends_commit = true;
  bool drops_keyspace = false;
  std::vector<std::uint64_t> revisions{};  // One for each mutation.
  CommitCommand commit{};                  // Only keyspaces and mutations.
};

// `revision` is that of the row's last change.
std::string ChangeRowKey(std::uint64_t revision);
Result<ChangeRow> DecodeChangeRow(std::string_view bytes);

// Writes the changes of one command as one or more rows, after its operations. If the database
// keeps no changes, they become recent changes instead. Only the current row is decoded, so a wide
// commit takes little more memory than the bytes of its rows.
class ChangeWriter {
 public:
  using KeyspaceNames = ChangeBlockWriter::KeyspaceNames;

  // The names, and the bytes of each mutation, must outlive the writer.
  ChangeWriter(DatabaseRow& database, GroupBatch& batch, const KeyspaceNames& keyspaces,
               bool drops_keyspace = false);

  // The mutation's expiry is resolved.
  void Add(Mutation mutation, std::uint64_t revision) {
    if (mutation.expiry == Mutation::Expiry::kAt) {
      mutation.time = WallTimeOf(mutation.time, batch_.wall_offset);
    }
    if (database_.keeps_changes()) {
      AddToRow(mutation, revision);
    } else {
      batch_.recent_changes.AddChange(mutation, revision, keyspaces_, row_.drops_keyspace);
    }
  }
  // Call once, after the command's last operation.
  void Finish();

 private:
  struct EncodedRow {
    std::uint64_t last_revision;
    std::string value;
  };

  void AddToRow(const Mutation& mutation, std::uint64_t revision);
  void EndRow(bool ends_commit);

  DatabaseRow& database_;
  GroupBatch& batch_;
  const KeyspaceNames& keyspaces_;
  ChangeRow row_;
  std::size_t row_bytes_ = 0;
  std::vector<EncodedRow> ended_;
};

}  // namespace firn
