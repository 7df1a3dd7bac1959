// SPDX-License-Identifier: Apache-2.0
//
// Creates a database from a base of an archive, and applies later records to it. Not thread-safe.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "archive/format/archive_manifest.h"
#include "archive/format/log_piece.h"
#include "db/engine.h"
#include "db/version/version_set.h"

namespace firn {

// kCorruption unless the edit has exactly the base's files.
Result<VersionEdit> DecodeTree(const ArchiveStore& store, const ArchiveManifest& manifest);

// The time that a copy of the base continues.
TimeRecord TimeOfBase(const ArchiveBase& base, const VersionEdit& tree, const Clock& clock);

// Whether `record` gives an earlier time than `now`. Of two records of one database, a copy takes
// the one that does: the other counts a jump of the wall clock as downtime (I-C11).
bool IsEarlierThan(const TimeRecord& record, UnixTime now, const Clock& clock);

class Replay {
 public:
  // `environment.files` must have the tables in `directory`.
  Replay(Environment environment, std::string directory, StatePoint start)
      : environment_(std::move(environment)),
        directory_(std::move(directory)),
        point_(std::move(start)) {}

  // The database continues `time`, which a replica's store does not have.
  Result<void> WriteTree(VersionEdit tree, const std::optional<TimeRecord>& time);
  // Skips a record that the tables have.
  Result<void> Apply(const ArchivedRecord& record);
  // Makes the records durable, in tables.
  Result<StatePoint> Finish();

 private:
  Result<void> OpenEngine();

  const Environment environment_;
  const std::string directory_;
  StatePoint point_;
  std::unique_ptr<VersionSet> versions_;  // Open until the first record is applied.
  std::shared_ptr<Engine> engine_;        // Open from the first record on.
  bool retains_history_ = false;
};

}  // namespace firn
