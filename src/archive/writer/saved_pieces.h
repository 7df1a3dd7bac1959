// SPDX-License-Identifier: Apache-2.0
//
// The pieces that Close could not upload, as files ARCHIVE-PIECE-N. The next open uploads them
// before its own, so a restart during an outage leaves no gap. Only one frame is in memory at a
// time. Only `bytes` is thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "archive/format/archive_store.h"
#include "archive/writer/piece_content.h"
#include "env/file_system.h"

namespace firn {

inline constexpr std::string_view kSavedPiecePrefix = "ARCHIVE-PIECE-";

class SavedPieces {
 public:
  SavedPieces(FileSystem& files, std::string directory)
      : files_(files), directory_(std::move(directory)) {}

  // Finds the files, and deletes those from `end` on, which no local record vouches for.
  Result<void> Load(std::uint64_t end);
  // The piece is durable once the directory is synced.
  Result<void> Add(std::uint64_t number, PieceContent& piece);
  // Saves a piece without records.
  Result<void> Add(std::uint64_t number, std::string_view header);
  // Deletes each piece after its upload. Returns false, and discards the rest, if one is damaged or
  // does not continue the log.
  Result<bool> Upload(ArchiveStore& store, std::uint64_t log_end,
                      const std::function<Result<void>()>& proceed);
  void Discard();

  bool empty() const { return sizes_.empty(); }
  std::uint64_t end() const { return empty() ? 0 : sizes_.rbegin()->first + 1; }
  std::uint64_t bytes() const { return bytes_; }

 private:
  std::string PathOf(std::uint64_t number) const;
  Result<void> FindFrames(std::uint64_t number, PieceContent& piece) const;
  void DeleteFirst();

  FileSystem& files_;
  const std::string directory_;
  std::map<std::uint64_t, std::uint64_t> sizes_;  // The key is the number of a piece.
  std::atomic<std::uint64_t> bytes_{0};
};

}  // namespace firn
