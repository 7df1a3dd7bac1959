// SPDX-License-Identifier: Apache-2.0
//
// Reads what DecideStanding needs to know about a claimant and its archive. Every read is a request
// that an open waits for, so a fact keeps its default if an earlier one already settles the matter.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "archive/restore/log_reader.h"
#include "archive/writer/claimant.h"
#include "archive/writer/survey.h"

namespace firn {

// An embedded database, and the log of the writer that it follows.
struct OwnLogFacts {
  SequenceNumber shared{};    // The directory has that log up to this sequence.
  bool is_unchanged = false;  // It has written nothing since.
  bool has_manifest = true;   // The archive has an intact manifest.
  // The archive's newest state, if that writer has written it.
  std::optional<StatePoint> end{};
  // The pieces that lead from the directory's last base to `end`, if the log has them.
  std::optional<PieceRange> pieces{};
  bool has_newest_base = false;  // The directory has uploaded or restored the newest base.
  bool is_copy = false;  // That writer has put a piece since the directory was copied from its own.
  // Without a manifest, only the tables may show that the archive has moved on.
  bool has_table_of_later_writer = false;
  std::string table_with_later_writes{};  // An object of the followed writer, or empty.
};

// A replica, and the entries that its archive has.
struct ReplicaLogFacts {
  std::uint64_t shared_index = 0;    // The directory has the archived entries up to this index.
  std::uint64_t archived_index = 0;  // The archive's last entry.
  bool is_new_store = false;         // The store has never claimed the archive.
  bool lacks_base = false;           // The archive has a later base than the directory knows.
  bool is_stamped_later = false;     // A new store has a later stamp at a lower index.
  bool is_synced = true;             // The Raft log survives a power loss.
  bool has_peers = false;            // Other members may have the archive's last entries.
};

struct StandingFacts {
  bool takes_over = false;       // See Claimant.
  bool forgoes_own_log = false;  // See Claimant.
  bool follows_writer = true;    // The directory's record names the writer whose log it has.
  // Why an object beyond the ends that the directory knows cannot be read, if it is offline.
  std::optional<Error> offline_end{};
  bool is_outrun = false;      // The prefix has got its first manifest since the survey.
  bool has_successor = false;  // Another writer has claimed the archive after this directory.
  bool ends_at_common_state = false;  // The log ends with a close, at the directory's own state.
  OwnLogFacts own_log{};
  std::optional<ReplicaLogFacts> replica{};  // Empty for an embedded database.
};

// Corrects `survey` if its manifest turns out to be a successor's. Fails with kCorruption if the
// claimant is new to a prefix that has data but no manifest (I-A22).
Result<StandingFacts> ReadStandingFacts(ArchiveStore& store, const Claimant& claimant,
                                        ArchiveSurvey& survey);

// Call if there is no successor.
Result<OwnLogFacts> ReadOwnLogFacts(ArchiveStore& store, const Claimant& claimant,
                                    const ArchiveSurvey& survey);

}  // namespace firn
