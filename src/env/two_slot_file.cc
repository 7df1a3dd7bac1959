// SPDX-License-Identifier: Apache-2.0
#include "env/two_slot_file.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/crc.h"
#include "env/file_system.h"

namespace firn {

namespace {

constexpr std::size_t kFieldsOffset = 8 + 4 + 4 + 8;

// The index is part of the checksum: a slot copied over the other one is not valid.
std::uint32_t Checksum(std::string_view head, std::size_t slot_index) {
  return Crc32c(head, static_cast<std::uint32_t>(slot_index));
}

}  // namespace

std::size_t SlotHeadBytes(const SlotFormat& format) {
  return kFieldsOffset + format.field_bytes + sizeof(std::uint32_t);
}

std::string EncodeSlot(const SlotFormat& format, std::uint64_t generation, std::string_view fields,
                       std::size_t slot_index) {
  std::string out(format.magic);
  PutLittle(out, format.version);
  PutLittle(out, std::uint32_t{0});  // Feature bits.
  PutLittle(out, generation);
  out.append(fields);
  PutLittle(out, Checksum(out, slot_index));
  out.resize(kSlotBytes, '\0');
  return out;
}

Result<std::optional<Slot>> DecodeSlot(const SlotFormat& format, std::string_view bytes,
                                       std::size_t slot_index) {
  Decoder in(bytes);
  const std::string_view magic = in.Bytes(format.magic.size());
  const auto version = in.Little<std::uint32_t>();
  const auto features = in.Little<std::uint32_t>();
  Slot slot;
  slot.generation = in.Little<std::uint64_t>();
  slot.fields = in.Bytes(format.field_bytes);
  slot.checksum = in.Little<std::uint32_t>();
  if (!in.ok() || magic != format.magic ||
      slot.checksum != Checksum(bytes.substr(0, kFieldsOffset + format.field_bytes), slot_index)) {
    return std::optional<Slot>();
  }
  if (version != format.version || features != 0) {
    return Error{ErrorCode::kUnsupported, std::string(format.name) + ": format version " +
                                              std::to_string(version) + " with features " +
                                              std::to_string(features) +
                                              ", this program reads version " +
                                              std::to_string(format.version) + " without features"};
  }
  return std::optional(slot);
}

Result<TwoSlotFile::Newest> TwoSlotFile::Read(FileSystem& files, const std::string& path,
                                              const SlotFormat& format) {
  FIRN_TRY_ASSIGN(const std::string bytes, ReadWholeFile(files, path));
  std::optional<Newest> newest;
  std::uint64_t generation = 0;
  for (std::size_t i = 0; i < 2; ++i) {
    const std::string_view all = bytes;
    const std::string_view own = all.substr(std::min(all.size(), i * kSlotBytes), kSlotBytes);
    FIRN_TRY_ASSIGN(const std::optional<Slot> slot, DecodeSlot(format, own, i));
    if (slot && (!newest || slot->generation > generation)) {
      newest = {.bytes = std::string(own), .slot_index = i};
      generation = slot->generation;
    }
  }
  if (!newest) {
    return Error{ErrorCode::kCorruption, path + ": checksum mismatch in both slots"};
  }
  newest->other_bytes =
      bytes.substr(std::min(bytes.size(), (1 - newest->slot_index) * kSlotBytes), kSlotBytes);
  return *std::move(newest);
}

Result<std::unique_ptr<TwoSlotFile>> TwoSlotFile::Open(FileSystem& files, const std::string& path,
                                                       std::uint64_t generation) {
  FIRN_TRY_ASSIGN(std::unique_ptr<SlottedFile> file, files.OpenSlotted(path));
  return std::unique_ptr<TwoSlotFile>(new TwoSlotFile(std::move(file), generation));
}

Result<void> TwoSlotFile::Write(const Encoder& encode) {
  const std::uint64_t next = generation_ + 1;
  const std::size_t slot_index = next % 2;
  FIRN_TRY(file_->Write(slot_index * kSlotBytes, encode(next, slot_index)));
  FIRN_TRY(file_->Sync());
  generation_ = next;
  return {};
}

}  // namespace firn
