// SPDX-License-Identifier: Apache-2.0
//
// The file ARCHIVE-UPLOAD: how far the writer of an embedded database has come (I-A12).
//
// The writer updates the mark before it puts a piece. So the mark proves which of the archive's
// writes a directory has, whatever has opened the directory since. That includes releases up to
// 0.5.0, which leave no RecoveryNote. And if the archive has a piece that the mark does not know,
// the directory is a copy or a snapshot: a crash cannot lose the mark and keep the piece.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "archive/format/log_piece.h"
#include "base/strong_id.h"
#include "db/directory/number_file.h"

namespace firn {

struct UploadMark {
  std::uint64_t writer = 0;  // The mark applies only to a lineage that follows this writer.
  // The engine's manifest. An open that still finds it is the first one after that writer.
  ManifestNumber manifest{};
  SequenceNumber durable{};  // The directory has that writer's writes up to here.
  // The directory has put no piece from here on, unless all its writes were durable.
  std::uint64_t log_end = 0;
};

// The mark is evidence, so no call reports an error: a failing disk needs its archive all the more.
// An outdated mark may cause a refusal, but never a loss. Not thread-safe.
class UploadMarkFile {
 public:
  UploadMarkFile(FileSystem& files, const std::string& directory);

  // Returns nothing unless the directory has an intact mark of this writer.
  std::optional<UploadMark> ReadMarkOf(std::uint64_t writer);

  void set_current_manifest(std::function<ManifestNumber()> current) {
    current_manifest_ = std::move(current);
  }
  // Call before the local record says that the directory receives the writes of `writer`. The
  // record's write syncs the directory.
  void Begin(std::uint64_t writer, SequenceNumber durable, std::uint64_t log_end);
  // Call before the put. Does nothing before Begin, or if the piece only marks the time.
  void NotePiece(const PieceHeader& piece, SequenceNumber durable);

 private:
  void Store();

  NumberFile file_;
  std::function<ManifestNumber()> current_manifest_;
  UploadMark mark_;
  bool is_stored_ = false;
};

}  // namespace firn
