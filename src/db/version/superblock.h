// SPDX-License-Identifier: Apache-2.0
//
// SUPER names the current manifest and says how many of its edits are durable, in a file of two
// slots (env/file_system.h, docs/format/manifest.md). Closing notes there where the log ended, so
// that a copy without its last segment is known for what it is.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/strong_id.h"
#include "env/file_system.h"
#include "firn/result.h"
#include "wal/log.h"

namespace firn {

inline constexpr std::string_view kSuperFileName = "SUPER";

// What the log held when the database was closed. The next opening for writing takes it away.
struct CleanEnd {
  WalNumber segment;  // The last one, never 0.
  SequenceNumber last_sequence;

  friend bool operator==(const CleanEnd&, const CleanEnd&) = default;
};

struct SuperSlot {
  std::uint64_t generation = 0;
  ManifestPosition durable;  // The manifest must hold at least so many edits.
  std::optional<CleanEnd> clean_end{};

  friend bool operator==(const SuperSlot&, const SuperSlot&) = default;
};

// One slot as it stands on disk, kSlotBytes long.
std::string Encode(const SuperSlot& slot, std::size_t slot_index);
// Nothing when the checksum is wrong; kUnsupported when a newer version wrote it.
Result<std::optional<SuperSlot>> DecodeSuperSlot(std::string_view bytes, std::size_t slot_index);

class Superblock {
 public:
  // Reads both slots. kNotFound when there is no SUPER, kCorruption when no slot is good.
  static Result<SuperSlot> Read(FileSystem& files, const std::string& directory);

  // Opens SUPER for writing, making it if there is none; `last` is the newest slot read, if any.
  static Result<std::unique_ptr<Superblock>> Open(FileSystem& files, const std::string& directory,
                                                  const SuperSlot& last);

  // Makes `durable` the position that counts. Blocks on the disk. kIo; kNoSpace, after which either
  // this position or the one before counts until a later call succeeds. One thread at a time.
  Result<void> Write(ManifestPosition durable, std::optional<CleanEnd> clean_end = std::nullopt);

 private:
  explicit Superblock(std::unique_ptr<TwoSlotFile> file) : file_(std::move(file)) {}

  const std::unique_ptr<TwoSlotFile> file_;
};

}  // namespace firn
