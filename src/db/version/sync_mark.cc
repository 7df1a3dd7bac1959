// SPDX-License-Identifier: Apache-2.0
#include "db/version/sync_mark.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "db/version/superblock.h"
#include "env/two_slot_file.h"
#include "wal/wal_file_name.h"

namespace firn {
namespace {

constexpr SlotFormat kSyncMarkFormat{
    .name = kSuperFileName, .magic = "FIRNSYNC", .version = 1, .field_bytes = 8 + 8};
// In a page of its own, so that a torn write cannot harm a slot.
constexpr std::uint64_t kSyncMarkOffset = 2 * kSlotBytes;
constexpr std::uint64_t kMarkBesideOptions = 1;  // In the place of a slot's generation.

// Returns nullopt unless SUPER has room for a mark.
std::optional<std::string> ReadMarkBytes(FileSystem& files, const std::string& directory) {
  std::string bytes(SlotHeadBytes(kSyncMarkFormat), '\0');
  const auto file = files.OpenReadable(JoinPath(directory, kSuperFileName));
  if (!file || (*file)->Read(kSyncMarkOffset, bytes).value_or(0) < bytes.size()) {
    return std::nullopt;
  }
  return bytes;
}

Result<void> WriteMarkBytes(SlottedFile& file, std::string bytes) {
  bytes.resize(SlotHeadBytes(kSyncMarkFormat));
  return file.Write(kSyncMarkOffset, bytes);
}

}  // namespace

SyncMark ReadSyncMark(FileSystem& files, const std::string& directory) {
  const std::string bytes = ReadMarkBytes(files, directory).value_or("");
  const std::optional<Slot> slot = DecodeSlot(kSyncMarkFormat, bytes, 0).value_or(std::nullopt);
  if (!slot) {
    return {};
  }
  if (slot->generation == kMarkBesideOptions) {
    if (const auto super = Superblock::Read(files, directory);
        super && super->recorded_options.empty()) {
      return {};
    }
  }
  Decoder fields(slot->fields);
  return {.segment = {fields.Little<std::uint64_t>()},
          .sequence = {fields.Little<std::uint64_t>()}};
}

// A read may overlap a write, so damage counts only if the next read finds the same bytes.
Result<void> VerifySyncMark(FileSystem& files, const std::string& directory) {
  const std::string path = JoinPath(directory, kSuperFileName);
  for (std::string before;;) {
    FIRN_TRY_ASSIGN(std::string bytes, ReadWholeFile(files, path));
    bytes.erase(0, kSyncMarkOffset);
    if (bytes.empty() || bytes == std::string(SlotHeadBytes(kSyncMarkFormat), '\0') ||
        DecodeSlot(kSyncMarkFormat, bytes, 0).value_or(std::nullopt)) {
      return {};
    }
    if (std::exchange(before, bytes) == bytes) {
      return Error{ErrorCode::kCorruption, path + " @" + std::to_string(kSyncMarkOffset) +
                                               ": sync mark is damaged or truncated"};
    }
  }
}

bool HasSyncMark(FileSystem& files, const std::string& directory) {
  return ReadMarkBytes(files, directory).value_or("").starts_with(kSyncMarkFormat.magic) ||
         !VerifySyncMark(files, directory);
}

Result<void> ResetSyncMark(FileSystem& files, const std::string& directory) {
  const auto file = files.OpenSlotted(JoinPath(directory, kSuperFileName));
  Result<void> written = file ? WriteMarkBytes(**file, "") : file.error();
  return !written && written.error().code != ErrorCode::kNoSpace ? written : Result<void>();
}

SyncMarkWriter OpenSyncMark(FileSystem& files, const std::string& directory,
                            bool has_recorded_options) {
  std::shared_ptr<SlottedFile> file;
  if (ReadMarkBytes(files, directory)) {
    file = files.OpenSlotted(JoinPath(directory, kSuperFileName)).value_or(nullptr);
  }
  if (file == nullptr) {
    return [](const SyncMark&) {};
  }
  file->ReleaseDescriptor();
  return [file, beside = has_recorded_options ? kMarkBesideOptions : 0](const SyncMark& mark) {
    std::string fields;
    PutLittle(fields, mark.segment.value);
    PutLittle(fields, mark.sequence.value);
    static_cast<void>(WriteMarkBytes(*file, EncodeSlot(kSyncMarkFormat, beside, fields, 0)));
    file->ReleaseDescriptor();
  };
}

Result<void> CheckSyncMark(FileSystem& files, const std::string& directory, const SyncMark& mark,
                           SequenceNumber recovered) {
  if (mark.sequence <= recovered) {
    return {};
  }
  const std::string name = WalFileName(mark.segment);
  const bool exists = files.OpenReadable(JoinPath(directory, name)).has_value();
  return Error{ErrorCode::kCorruption,
               "log " + name + (exists ? " or an earlier one: missing or damaged" : ": missing") +
                   ", but it held synced writes: those after sequence " +
                   std::to_string(recovered.value) + " are lost"};
}

}  // namespace firn
