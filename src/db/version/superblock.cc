// SPDX-License-Identifier: Apache-2.0
#include "db/version/superblock.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/crc.h"
#include "db/version/manifest.h"

namespace firn {

namespace {

constexpr SlotFormat kFormat{
    .name = kSuperFileName, .magic = "FIRNSUPR", .version = 1, .field_bytes = 8 + 8};
constexpr std::size_t kCleanEndOffset = 48;
constexpr std::size_t kClockOffset = 72;
constexpr std::size_t kOptionsOffset = 96;
constexpr std::size_t kTimeOffset = kSlotBytes - 128;

// An optional record in a slot's padding. Zeros mean absent.
using Extension = std::pair<std::uint64_t, std::uint64_t>;
constexpr std::size_t kExtensionFieldBytes = 8 + 8;

// The checksum extends the slot's, which invalidates a record left by another generation.
void StoreExtension(char* out, const Extension& fields, std::uint32_t slot_checksum) {
  StoreLittle(out, fields.first);
  StoreLittle(out + 8, fields.second);
  StoreLittle(out + kExtensionFieldBytes, Crc32c({out, kExtensionFieldBytes}, slot_checksum));
}

Extension LoadExtension(std::string_view slot, std::size_t offset, std::uint32_t slot_checksum) {
  Decoder in(slot.substr(std::min(slot.size(), offset)));
  const std::string_view fields = in.Bytes(kExtensionFieldBytes);
  const auto checksum = in.Little<std::uint32_t>();
  if (!in.ok() || checksum != Crc32c(fields, slot_checksum)) {
    return {};
  }
  return {LoadLittle<std::uint64_t>(fields.data()), LoadLittle<std::uint64_t>(fields.data() + 8)};
}

void StoreOptionsText(std::string& slot, std::string_view text, std::uint32_t slot_checksum) {
  std::string record;
  PutLittle(record, static_cast<std::uint32_t>(text.size()));
  PutLittle(record, Crc32c(text, slot_checksum));
  record += text;
  FIRN_CHECK(kOptionsOffset + record.size() <= kTimeOffset, text.size());
  slot.replace(kOptionsOffset, record.size(), record);
}

std::string_view LoadOptionsText(std::string_view slot, std::uint32_t slot_checksum) {
  Decoder in(slot.substr(std::min(slot.size(), kOptionsOffset), kSlotBytes - kOptionsOffset));
  const auto length = in.Little<std::uint32_t>();
  const auto checksum = in.Little<std::uint32_t>();
  const std::string_view text = in.Bytes(length);
  return in.ok() && checksum == Crc32c(text, slot_checksum) ? text : std::string_view();
}

void StoreTime(std::string& slot, const TimeRecord& time, std::uint32_t slot_checksum) {
  std::string record = Encode(time);
  PutLittle(record, Crc32c(record, slot_checksum));
  slot.replace(kTimeOffset, record.size(), record);
}

std::optional<TimeRecord> LoadTime(std::string_view slot, std::uint32_t slot_checksum) {
  Decoder in(slot.substr(std::min(slot.size(), kTimeOffset)));
  const std::string_view fields = in.Bytes(TimeRecord::kEncodedBytes);
  const auto checksum = in.Little<std::uint32_t>();
  return in.ok() && checksum == Crc32c(fields, slot_checksum) ? DecodeTimeRecord(fields)
                                                              : std::nullopt;
}

}  // namespace

std::string Encode(const SuperSlot& slot, std::size_t slot_index) {
  std::string fields;
  PutLittle(fields, slot.durable.manifest.value);
  PutLittle(fields, slot.durable.edit);
  std::string out = EncodeSlot(kFormat, slot.generation, fields, slot_index);
  const auto checksum =
      LoadLittle<std::uint32_t>(out.data() + SlotHeadBytes(kFormat) - sizeof(std::uint32_t));
  if (slot.clean_end) {
    StoreExtension(out.data() + kCleanEndOffset,
                   {slot.clean_end->segment.value, slot.clean_end->last_sequence.value}, checksum);
  }
  if (slot.clock != ClockRecord{}) {
    StoreExtension(out.data() + kClockOffset,
                   {static_cast<std::uint64_t>(slot.clock.confirmed.count()),
                    static_cast<std::uint64_t>(slot.clock.unconfirmed.count())},
                   checksum);
  }
  if (!slot.recorded_options.empty()) {
    StoreOptionsText(out, slot.recorded_options, checksum);
  }
  if (slot.time) {
    StoreTime(out, *slot.time, checksum);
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
  if (const auto [segment, last] = LoadExtension(bytes, kCleanEndOffset, slot->checksum);
      segment != 0) {
    super.clean_end = {.segment = {segment}, .last_sequence = {last}};
  }
  const auto [confirmed, unconfirmed] = LoadExtension(bytes, kClockOffset, slot->checksum);
  super.clock = {.confirmed = UnixTime(confirmed), .unconfirmed = UnixTime(unconfirmed)};
  super.recorded_options = LoadOptionsText(bytes, slot->checksum);
  super.time = LoadTime(bytes, slot->checksum);
  return std::optional(std::move(super));
}

Result<SuperSlot> Superblock::Read(FileSystem& files, const std::string& directory) {
  FIRN_TRY_ASSIGN(const TwoSlotFile::Newest newest,
                  TwoSlotFile::Read(files, JoinPath(directory, kSuperFileName), kFormat));
  FIRN_TRY_ASSIGN(std::optional<SuperSlot> slot, DecodeSuperSlot(newest.bytes, newest.slot_index));
  // The time lies in another sector than the head, so a torn write can lose it alone.
  if (!slot->time) {
    FIRN_TRY_ASSIGN(const std::optional<SuperSlot> older,
                    DecodeSuperSlot(newest.other_bytes, 1 - newest.slot_index));
    slot->time = older ? older->time : std::nullopt;
  }
  return *std::move(slot);
}

Result<void> Superblock::Verify(FileSystem& files, const std::string& directory,
                                ManifestPosition durable) {
  const std::string path = JoinPath(directory, kSuperFileName);
  FIRN_TRY_ASSIGN(const std::string bytes, ReadWholeFile(files, path));
  SuperSlot newest;
  for (std::size_t i = 0; i < 2; ++i) {
    const std::string_view stored =
        std::string_view(bytes).substr(std::min(bytes.size(), i * kSlotBytes), kSlotBytes);
    FIRN_TRY_ASSIGN(const std::optional<SuperSlot> slot, DecodeSuperSlot(stored, i));
    if (!slot || Encode(*slot, i) != stored) {
      return Error{ErrorCode::kCorruption,
                   path + " @" + std::to_string(i * kSlotBytes) + ": slot is damaged or truncated"};
    }
    newest = slot->generation > newest.generation ? *slot : newest;
  }
  if (newest.durable != durable) {
    return Error{ErrorCode::kCorruption, path + ": lacks its last write, which names edit " +
                                             std::to_string(durable.edit) + " of " +
                                             ManifestFileName(durable.manifest)};
  }
  return {};
}

Result<std::unique_ptr<Superblock>> Superblock::Open(FileSystem& files,
                                                     const std::string& directory,
                                                     const SuperSlot& last) {
  FIRN_TRY_ASSIGN(std::unique_ptr<TwoSlotFile> file,
                  TwoSlotFile::Open(files, JoinPath(directory, kSuperFileName), last.generation));
  return std::unique_ptr<Superblock>(new Superblock(std::move(file)));
}

Result<void> Superblock::Write(ManifestPosition durable, std::optional<CleanEnd> clean_end,
                               const ClockRecord& clock, const std::string& recorded_options,
                               const std::optional<TimeRecord>& time) {
  Result<void> written = file_->Write([&](std::uint64_t generation, std::size_t slot_index) {
    return Encode({.generation = generation,
                   .durable = durable,
                   .clean_end = clean_end,
                   .clock = clock,
                   .recorded_options = recorded_options,
                   .time = time},
                  slot_index);
  });
  file_->ReleaseDescriptor();
  return written;
}

}  // namespace firn
