// SPDX-License-Identifier: Apache-2.0
//
// The manifest is the log of version edits (docs/format/manifest.md): a header, then frames, each
// with a checksum that covers the manifest's number and the frame's offset. The first frames say
// all that was known before; each later one is synced before anything that it makes unneeded is
// deleted.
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
#include "firn/result.h"
#include "wal/log.h"

namespace firn {

// --- Manifest.

// "MANIFEST-000003"
std::string ManifestFileName(ManifestNumber number);
// The number in such a name; nothing for any other.
std::optional<ManifestNumber> ParseManifestName(std::string_view file_name);

// The bytes of a manifest's header, and of a frame that starts at `offset`.
std::string EncodeManifestHeader(ManifestNumber number);
std::string EncodeManifestFrame(ManifestNumber number, std::uint64_t offset,
                                std::string_view encoded_edit);

struct ManifestContent {
  std::vector<VersionEdit> edits;
  std::uint64_t valid_bytes = 0;  // Header and whole frames; what follows is a torn tail.
};

// Takes a manifest file apart. Stops at the first frame that is not whole: whether that is a torn
// tail or damage is for the caller, who knows how many edits were durable. kCorruption for a bad
// header, kUnsupported for a version or field that is unknown.
Result<ManifestContent> ParseManifest(std::string_view bytes, ManifestNumber number);

// Reads the file of `durable.manifest`. kCorruption, naming file and offset, when it holds fewer
// edits than were durable.
Result<ManifestContent> ReadManifest(FileSystem& files, const std::string& directory,
                                     ManifestPosition durable);

class ManifestWriter {
 public:
  // Makes the file with its first edits, encoded, and syncs it and its directory.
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
  std::uint64_t first_bytes() const { return first_bytes_; }  // With the first edits.

 private:
  ManifestWriter(std::unique_ptr<AppendableFile> file, ManifestNumber number)
      : file_(std::move(file)), position_{.manifest = number, .edit = 0} {}

  // Synced together.
  Result<void> AppendEncoded(std::span<const std::string> edits);

  const std::unique_ptr<AppendableFile> file_;
  ManifestPosition position_;
  std::uint64_t bytes_ = 0;
  std::uint64_t first_bytes_ = 0;
};

// --- Superblock.
//
// SUPER names the current manifest and says how many of its edits are durable, in a file of two
// slots (env/file_system.h, docs/format/manifest.md). Closing notes there where the log ended, so
// that a copy without its last segment is known for what it is.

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
