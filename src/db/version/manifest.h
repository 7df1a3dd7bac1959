// SPDX-License-Identifier: Apache-2.0
//
// The manifest (docs/internals/format/manifest.md) is a log of version edits: a header, then frames
// whose checksums cover the manifest number and frame offset. The first frames hold all earlier
// state. Each later frame is synced before the files that it makes obsolete are deleted.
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
#include "wal/log_position.h"

namespace firn {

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

// The start of a manifest, up to the end of a frame.
struct ManifestPrefix {
  std::uint64_t edits = 0;
  std::uint64_t bytes = 0;
};
// Like ReadManifest, but returns only the edits after `known` and up to `durable`.
Result<ManifestContent> ReadDurableEdits(FileSystem& files, const std::string& directory,
                                         ManifestPosition durable, ManifestPrefix known);

class ManifestWriter {
 public:
  // Creates the file with the encoded initial edits, and syncs it and its directory. The last edit
  // also gets `range_tombstones`, which are streamed because they may take megabytes.
  static Result<std::unique_ptr<ManifestWriter>> Create(FileSystem& files,
                                                        const std::string& directory,
                                                        ManifestNumber number,
                                                        std::span<const std::string> edits,
                                                        const RangeSet& range_tombstones = {});

  // Appends and syncs one edit. After an error the manifest must not be used again.
  Result<void> Append(VersionEdit edit);

  ManifestPosition position() const { return position_; }
  std::uint64_t bytes() const { return bytes_; }
  std::uint64_t first_bytes() const { return first_bytes_; }  // Size after the initial edits.

 private:
  ManifestWriter(std::unique_ptr<AppendableFile> file, ManifestNumber number)
      : file_(std::move(file)), position_{.manifest = number, .edit = 0} {}

  // Syncs once for all edits.
  Result<void> AppendEncoded(std::span<const std::string> edits, const RangeSet& range_tombstones);

  const std::unique_ptr<AppendableFile> file_;
  ManifestPosition position_;
  std::uint64_t bytes_ = 0;
  std::uint64_t first_bytes_ = 0;
};

}  // namespace firn
