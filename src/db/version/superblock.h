// SPDX-License-Identifier: Apache-2.0
//
// SUPER is a two-slot file (env/two_slot_file.h, docs/internals/format/manifest.md) that names the
// current manifest and its number of durable edits. Close also records where the log ended, so that
// a copy missing its last segment is detected.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/elapsed_time.h"
#include "base/strong_id.h"
#include "db/version/version_edit.h"
#include "env/file_system.h"
#include "env/two_slot_file.h"
#include "firn/result.h"
#include "wal/log_position.h"

namespace firn {

inline constexpr std::string_view kSuperFileName = "SUPER";

// The end of the log at a clean close. The next writable open clears it.
struct CleanEnd {
  WalNumber segment;  // The last one, never 0.
  SequenceNumber last_sequence;

  friend bool operator==(const CleanEnd&, const CleanEnd&) = default;
};

// The time as releases up to 0.6.0 read and write it. A node's store has no other. Zeros if absent.
struct ClockRecord {
  UnixTime confirmed{0};
  UnixTime unconfirmed{0};  // The oldest wall clock reading that awaits confirmation.

  friend bool operator==(const ClockRecord&, const ClockRecord&) = default;
};

struct SuperSlot {
  std::uint64_t generation = 0;
  ManifestPosition durable;  // The manifest must hold at least this many edits.
  std::optional<CleanEnd> clean_end{};
  ClockRecord clock{};
  std::string recorded_options{};  // See db/recorded_options.h. Empty if absent or damaged.
  std::optional<TimeRecord> time{};

  // What a process continues, whichever release wrote the slot.
  TimeRecord TimeToContinue() const {
    return time.value_or(TimeRecord::OfWallTime(clock.confirmed));
  }

  friend bool operator==(const SuperSlot&, const SuperSlot&) = default;
};

// Returns the on-disk form of a slot, kSlotBytes long.
std::string Encode(const SuperSlot& slot, std::size_t slot_index);
// Returns nullopt on a checksum mismatch, and kUnsupported if a newer release wrote the slot.
Result<std::optional<SuperSlot>> DecodeSuperSlot(std::string_view bytes, std::size_t slot_index);

class Superblock {
 public:
  // Reads both slots, and returns the newer. If that lacks `time`, it gets the older's. kNotFound
  // when there is no SUPER, kCorruption when no slot is good.
  static Result<SuperSlot> Read(FileSystem& files, const std::string& directory);

  // Stricter than Read, for a SUPER whose last two writes succeeded: kCorruption unless every byte
  // of both slots is intact and the newer one has the position `durable`.
  static Result<void> Verify(FileSystem& files, const std::string& directory,
                             ManifestPosition durable);

  // Opens or creates SUPER for writing. `last` is the newest slot read, if any.
  static Result<std::unique_ptr<Superblock>> Open(FileSystem& files, const std::string& directory,
                                                  const SuperSlot& last);

  // Persists `durable`. Blocks on disk I/O. Fails with kIo or kNoSpace; after kNoSpace either the
  // old or the new position applies until a later call succeeds. Not thread-safe.
  Result<void> Write(ManifestPosition durable, std::optional<CleanEnd> clean_end = std::nullopt,
                     const ClockRecord& clock = {}, const std::string& recorded_options = {},
                     const std::optional<TimeRecord>& time = std::nullopt);

 private:
  explicit Superblock(std::unique_ptr<TwoSlotFile> file) : file_(std::move(file)) {}

  const std::unique_ptr<TwoSlotFile> file_;
};

}  // namespace firn
