// SPDX-License-Identifier: Apache-2.0
//
// Makes an open database the archive's only writer. It writes the next piece of the log, and then
// the next manifest. An earlier writer fails at its next attempt to write either. Not thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "archive/archive_manifest.h"
#include "archive/local_record.h"
#include "archive/log_piece.h"

namespace firn {

struct Claimant {
  std::uint64_t database_id = 0;
  std::uint64_t writer = 0;
  LocalRecord record{};  // Without files and common state if it is of another archive.
  StatePoint state{};    // At the open.
};

struct Claimed {
  ArchiveManifest manifest;
  PieceHeader seal;  // The writer's first piece. If its run is older, the base is still valid.
  std::vector<ArchivedFile> reusable;  // Tables that need no second upload.
};

class Claim {
 public:
  Claim(ArchiveStore& store, Claimant claimant) : store_(store), claimant_(std::move(claimant)) {}

  // May be repeated after an error, unless EndsArchiving.
  Result<Claimed> Run();

 private:
  Result<std::optional<ArchiveManifest>> ReadNewest();
  Result<void> Seal();
  Result<ArchiveManifest> WriteManifest();
  Result<std::vector<ArchivedFile>> FindReusable(const ArchiveManifest& manifest);

  ArchiveStore& store_;
  const Claimant claimant_;
  std::optional<PieceHeader> seal_;
  bool is_sealed_ = false;
};

Error TakenOver(const ArchiveStore& store);
Error OfAnotherDatabase(const ArchiveStore& store);
// Whether it is one of these two.
inline bool EndsArchiving(const Error& error) {
  return error.code == ErrorCode::kBusy || error.code == ErrorCode::kAlreadyExists;
}

}  // namespace firn
