// SPDX-License-Identifier: Apache-2.0
//
// The manifest, and the SUPER file that points to it (docs/format/manifest.md). The manifest is a
// log of version edits: a header, then frames whose checksums cover the manifest number and frame
// offset. The first frames hold all earlier state. Each later frame is synced before the files that
// it makes obsolete are deleted.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/strong_id.h"
#include "db/version/version_edit.h"
#include "env/file_system.h"
#include "env/two_slot_file.h"
#include "firn/result.h"
#include "wal/log.h"

namespace firn {

// --- Manifest.

// "MANIFEST-000003"
std::string ManifestFileName(ManifestNumber number);
// Returns nullopt if this is not a manifest name.
std::optional<ManifestNumber> ParseManifestName(std::string_view file_name);

// The bytes of a manifest's header, and of a frame that starts at `offset`.
std::string EncodeManifestHeader(ManifestNumber number);
std::string EncodeManifestFrame(ManifestNumber number, std::uint64_t offset,
                                std::string_view encoded_edit);

struct ManifestContent {
  std::vector<VersionEdit> edits;
  std::uint64_t valid_bytes = 0;  // Header and whole frames; what follows is a torn tail.
};

// Parses up to the first invalid frame. The caller knows how many edits were durable, and decides
// whether that is a torn tail or corruption. kCorruption for a bad header, kUnsupported for an
// unknown version or field.
Result<ManifestContent> ParseManifest(std::string_view bytes, ManifestNumber number);

// Reads the file of `durable.manifest`. kCorruption, naming file and offset, when it holds fewer
// edits than were durable.
Result<ManifestContent> ReadManifest(FileSystem& files, const std::string& directory,
                                     ManifestPosition durable);

class ManifestWriter {
 public:
  // Creates the file with the encoded initial edits, and syncs it and its directory.
  static Result<std::unique_ptr<ManifestWriter>> Create(FileSystem& files,
                                                        const std::string& directory,
                                                        ManifestNumber number,
                                                        std::span<const std::string> edits);

  // Appends and syncs one edit. After an error the manifest must not be used again.
  Result<void> Append(const VersionEdit& edit) {
    const std::string encoded = Encode(edit);
    return AppendEncoded({&encoded, 1});
  }

  ManifestPosition position() const { return position_; }
  std::uint64_t bytes() const { return bytes_; }
  std::uint64_t first_bytes() const { return first_bytes_; }  // Size after the initial edits.

 private:
  ManifestWriter(std::unique_ptr<AppendableFile> file, ManifestNumber number)
      : file_(std::move(file)), position_{.manifest = number, .edit = 0} {}

  // Syncs once for all edits.
  Result<void> AppendEncoded(std::span<const std::string> edits);

  const std::unique_ptr<AppendableFile> file_;
  ManifestPosition position_;
  std::uint64_t bytes_ = 0;
  std::uint64_t first_bytes_ = 0;
};

// --- Superblock.
//
// SUPER is a two-slot file (env/file_system.h, docs/format/manifest.md) that names the current
// manifest and its number of durable edits. Close also records where the log ended, so that a copy
// missing its last segment is detected.

inline constexpr std::string_view kSuperFileName = "SUPER";

// The end of the log at a clean close. The next writable open clears it.
struct CleanEnd {
  WalNumber segment;  // The last one, never 0.
  SequenceNumber last_sequence;

  friend bool operator==(const CleanEnd&, const CleanEnd&) = default;
};

// What a ConfirmedClock passes to the next process. Zeros if absent.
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

  friend bool operator==(const SuperSlot&, const SuperSlot&) = default;
};

// Returns the on-disk form of a slot, kSlotBytes long.
std::string Encode(const SuperSlot& slot, std::size_t slot_index);
// Returns nullopt on a checksum mismatch, and kUnsupported if a newer release wrote the slot.
Result<std::optional<SuperSlot>> DecodeSuperSlot(std::string_view bytes, std::size_t slot_index);

class Superblock {
 public:
  // Reads both slots. kNotFound when there is no SUPER, kCorruption when no slot is good.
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
                     const ClockRecord& clock = {});

 private:
  explicit Superblock(std::unique_ptr<TwoSlotFile> file) : file_(std::move(file)) {}

  const std::unique_ptr<TwoSlotFile> file_;
};

}  // namespace firn
