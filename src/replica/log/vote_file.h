// SPDX-License-Identifier: Apache-2.0
// The two-slot file VOTE (docs/internals/format/raft-log.md): what a node must know about itself
// whatever happens to its log and its store. A node that forgets a vote can vote twice, so every
// change is synced before peers learn of it, in every durability mode (Raft §5.2; I-R2).
//
// Each record is written to both slots in turn. One bad slot is therefore harmless: the other holds
// the same record, or a neighbour of a write that never finished.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/mutex.h"
#include "env/file_system.h"
#include "env/two_slot_file.h"
#include "firn/result.h"
#include "raft/types.h"
#include "replica/log/log_mark.h"
#include "replica/types/identity.h"

namespace firn {

inline constexpr std::string_view kVoteFileName = "VOTE";

struct VoteRecord {
  Term term{};
  NodeId vote{};            // 0: none.
  std::uint64_t store = 0;  // The active one (node_directory.h).
  // Earlier releases neither read nor write the rest.
  Identity identity{};  // A copy of IDENTITY, once the node has run.
  // The log was synced up to here, and no entry in a later segment was acknowledged.
  LogMark log_end{};
  PossibleLoss loss{};
  bool has_other_voters = false;
  std::chrono::milliseconds lease{0};  // No promise to a leader is longer (lease_promise.h).

  friend bool operator==(const VoteRecord&, const VoteRecord&) = default;
};

struct VoteSlot {
  std::uint64_t generation = 0;
  VoteRecord record;
  bool is_mirrored = true;  // False if an earlier release wrote it, to this slot alone.
};

// Returns the slot's on-disk form, kSlotBytes long.
std::string Encode(const VoteSlot& slot, std::size_t slot_index);
// Returns nothing on a checksum mismatch; kUnsupported if a newer version wrote it.
Result<std::optional<VoteSlot>> DecodeVoteSlot(std::string_view bytes, std::size_t slot_index);

// One thread at a time may write. Any thread may call record().
class VoteFile {
 public:
  // Syncs the file and its directory. kAlreadyExists, kIo, kNoSpace.
  static Result<std::unique_ptr<VoteFile>> Create(FileSystem& files, const std::string& directory,
                                                  const VoteRecord& record);
  // Changes nothing. kCorruption if the file is missing or the newest record may be gone: the vote
  // is lost. kUnsupported, kIo.
  static Result<std::unique_ptr<VoteFile>> Open(FileSystem& files, const std::string& directory);
  // Stands in for a lost file, which the first Write replaces.
  static std::unique_ptr<VoteFile> Replacement(FileSystem& files, const std::string& directory,
                                               const VoteRecord& record);

  VoteRecord record() const FIRN_EXCLUDES(mutex_);

  // Durable once this returns. Blocks on the disk, unless both slots hold the record already. After
  // any error but kNoSpace the file must not be used any more.
  Result<void> Write(const VoteRecord& record) FIRN_EXCLUDES(mutex_);
  // Rereads the file from the disk, and writes it again if it is damaged. Returns whether it was.
  Result<bool> Scrub();

 private:
  VoteFile(FileSystem& files, std::string directory, const VoteRecord& record)
      : files_(files), directory_(std::move(directory)), record_(record) {}

  FileSystem& files_;
  const std::string directory_;
  std::unique_ptr<TwoSlotFile> file_;  // Null until the first Write.
  std::uint64_t generation_ = 0;
  bool is_intact_ = false;  // Both slots hold record_ durably.
  mutable Mutex mutex_;
  VoteRecord record_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
