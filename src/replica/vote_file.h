// SPDX-License-Identifier: Apache-2.0
//
// The term a node is in, whom it voted for and which of its stores counts (node_directory.h), in
// the file VOTE, which has two slots (env/file_system.h, docs/format/raft-log.md). A node that
// forgets a vote can vote twice, so every change is synced before anybody hears of it, in every
// durability mode (Raft §5.2; I-R2).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "env/file_system.h"
#include "firn/result.h"
#include "raft/types.h"

namespace firn {

inline constexpr std::string_view kVoteFileName = "VOTE";

struct VoteRecord {
  Term term;
  NodeId vote;  // 0: none.
  std::uint64_t store = 0;

  friend bool operator==(const VoteRecord&, const VoteRecord&) = default;
};

struct VoteSlot {
  std::uint64_t generation = 0;
  VoteRecord record;
};

// One slot as it stands on disk, kSlotBytes long.
std::string Encode(const VoteSlot& slot, std::size_t slot_index);
// Nothing when the checksum is wrong; kUnsupported when a newer version wrote it.
Result<std::optional<VoteSlot>> DecodeVoteSlot(std::string_view bytes, std::size_t slot_index);

class VoteFile {
 public:
  // Syncs the file and its name. kAlreadyExists, kIo, kNoSpace.
  static Result<std::unique_ptr<VoteFile>> Create(FileSystem& files, const std::string& directory,
                                                  const VoteRecord& record);
  // kCorruption when no slot is good, or there is no file: its votes are lost. kUnsupported, kIo.
  static Result<std::unique_ptr<VoteFile>> Open(FileSystem& files, const std::string& directory);

  const VoteRecord& record() const { return record_; }

  // Durable once this returns. Blocks on the disk; one thread at a time. After an error the file
  // must not be used any more.
  Result<void> Write(const VoteRecord& record);

 private:
  VoteFile(std::unique_ptr<TwoSlotFile> file, const VoteRecord& record)
      : file_(std::move(file)), record_(record) {}

  const std::unique_ptr<TwoSlotFile> file_;
  VoteRecord record_;
};

}  // namespace firn
