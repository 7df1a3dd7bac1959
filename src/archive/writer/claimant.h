// SPDX-License-Identifier: Apache-2.0
//
// An open of a directory that wants to become the archive's writer.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>

#include "archive/format/local_record.h"
#include "archive/format/log_piece.h"
#include "archive/setup/archive_setup.h"
#include "archive/writer/survey.h"
#include "archive/writer/upload_mark.h"

namespace firn {

struct Claimant {
  // Recognizes the objects of this open and of the directory's earlier ones.
  Authorship AuthorshipFrom(std::uint64_t log_end) const {
    Authorship own{database_id, record.lineage.writers, log_end};
    own.writers.push_back(writer);
    return own;
  }
  PieceHeader SealAt(std::uint64_t number, std::uint64_t run) const {
    return {.number = number, .writer = writer, .run = run, .last = state};
  }

  std::uint64_t database_id = 0;
  std::uint64_t writer = 0;
  LocalRecord record{};              // The local record as it was before the claim.
  std::optional<UploadMark> mark{};  // The mark of the writer that `record` follows.
  StatePoint state{};                // The state of the database when it was opened.
  StampTime opened_at{0};
  std::chrono::seconds retention{0};
  RetentionChoice retention_choice = RetentionChoice::kChosen;
  bool takes_over = false;       // It claims the archive even if the directory is behind.
  bool forgoes_own_log = false;  // It does without archived writes that a crash has lost.
  bool is_replacement = false;   // This open has restored the directory, and it has a WAL.
  bool is_replica = false;
  bool replaces_store = false;  // It is a replica's store from a state snapshot.
  bool is_raft_log_synced = true;
  std::function<bool(const AppliedPoint&)> is_sole_writer{};  // See ArchiveSetup.
  std::function<Result<void>()> proceed{};                    // An error ends a long step.
};

}  // namespace firn
