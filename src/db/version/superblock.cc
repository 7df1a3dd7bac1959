// SPDX-License-Identifier: Apache-2.0
#include "db/version/superblock.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/crc32c.h"

namespace firn {
namespace {

constexpr SlotFormat kFormat{
    .name = kSuperFileName, .magic = "FIRNSUPR", .version = 1, .field_bytes = 8 + 8};
constexpr std::size_t kCleanEndOffset = 48;
constexpr std::size_t kCleanEndFieldBytes = 8 + 8;

// Its checksum continues that of the slot: one that another generation left behind is not valid.
void StoreCleanEnd(char* out, const CleanEnd& end, std::uint32_t slot_checksum) {
  StoreLittle(out, end.segment.value);
  StoreLittle(out + 8, end.last_sequence.value);
  StoreLittle(out + kCleanEndFieldBytes, Crc32c({out, kCleanEndFieldBytes}, slot_checksum));
}

std::optional<CleanEnd> LoadCleanEnd(std::string_view slot, std::uint32_t slot_checksum) {
  Decoder in(slot.substr(std::min(slot.size(), kCleanEndOffset)));
  const std::string_view fields = in.Bytes(kCleanEndFieldBytes);
  const auto checksum = in.Little<std::uint32_t>();
  if (!in.ok() || checksum != Crc32c(fields, slot_checksum)) {
    return std::nullopt;
  }
  const CleanEnd end{.segment = {LoadLittle<std::uint64_t>(fields.data())},
                     .last_sequence = {LoadLittle<std::uint64_t>(fields.data() + 8)}};
  return end.segment.value == 0 ? std::nullopt : std::optional(end);  // Zeros are none.
}

}  // namespace

std::string Encode(const SuperSlot& slot, std::size_t slot_index) {
  std::string fields;
  PutLittle(fields, slot.durable.manifest.value);
  PutLittle(fields, slot.durable.edit);
  std::string out = EncodeSlot(kFormat, slot.generation, fields, slot_index);
  if (slot.clean_end) {
    const auto checksum =
        LoadLittle<std::uint32_t>(out.data() + SlotHeadBytes(kFormat) - sizeof(std::uint32_t));
    StoreCleanEnd(out.data() + kCleanEndOffset, *slot.clean_end, checksum);
  }
  return out;
}

Result<std::optional<SuperSlot>> DecodeSuperSlot(std::string_view bytes, std::size_t slot_index) {
  FIRN_TRY_ASSIGN(const std::optional<Slot> slot, DecodeSlot(kFormat, bytes, slot_index));
  if (!slot) {
    return std::optional<SuperSlot>();
  }
  Decoder fields(slot->fields);
  SuperSlot super{.generation = slot->generation, .durable = {}};
  super.durable.manifest = {fields.Little<std::uint64_t>()};
  super.durable.edit = fields.Little<std::uint64_t>();
  super.clean_end = LoadCleanEnd(bytes, slot->checksum);
  return std::optional(super);
}

Result<SuperSlot> Superblock::Read(FileSystem& files, const std::string& directory) {
  FIRN_TRY_ASSIGN(const TwoSlotFile::Newest newest,
                  TwoSlotFile::Read(files, JoinPath(directory, kSuperFileName), kFormat));
  FIRN_TRY_ASSIGN(const std::optional<SuperSlot> slot,
                  DecodeSuperSlot(newest.bytes, newest.slot_index));
  return *slot;
}

Result<std::unique_ptr<Superblock>> Superblock::Open(FileSystem& files,
                                                     const std::string& directory,
                                                     const SuperSlot& last) {
  FIRN_TRY_ASSIGN(std::unique_ptr<TwoSlotFile> file,
                  TwoSlotFile::Open(files, JoinPath(directory, kSuperFileName), last.generation));
  return std::unique_ptr<Superblock>(new Superblock(std::move(file)));
}

Result<void> Superblock::Write(ManifestPosition durable, std::optional<CleanEnd> clean_end) {
  Result<void> written = file_->Write([&](std::uint64_t generation, std::size_t slot_index) {
    return Encode({.generation = generation, .durable = durable, .clean_end = clean_end},
                  slot_index);
  });
  file_->ReleaseDescriptor();
  return written;
}

}  // namespace firn
