// SPDX-License-Identifier: Apache-2.0
#include "replica/log/vote_file.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/crc.h"

namespace firn {
namespace {

// Version 2 differs only in that earlier releases refuse it. They would ignore the doubt, and vote.
constexpr SlotFormat kVoteFormat{
    .name = kVoteFileName, .magic = "FIRNVOTE", .version = 1, .field_bytes = 8 + 8 + 8};
constexpr SlotFormat kVoteInDoubtFormat{.name = kVoteFormat.name,
                                        .magic = kVoteFormat.magic,
                                        .version = 2,
                                        .field_bytes = kVoteFormat.field_bytes};

// The trailer follows the head, where earlier releases write zeros.
constexpr std::size_t kTrailerOffset = 64;
constexpr std::size_t kSummedBytes = 48;  // The head without its checksum.
constexpr std::size_t kTrailerFieldBytes = 8 * 8 + 2;
constexpr std::size_t kLeaseOffset = kTrailerOffset + kTrailerFieldBytes + 4;

std::string EncodeTrailer(const VoteRecord& record, std::string_view head) {
  std::string out;
  for (const std::uint64_t number :
       {record.identity.cluster, record.identity.node.value, record.identity.directory,
        record.log_end.segment.value, record.log_end.offset, record.log_end.index.value,
        record.loss.bound.term.value, record.loss.bound.index.value}) {
    PutLittle(out, number);
  }
  out.push_back(static_cast<char>(record.loss.kind));
  out.push_back(record.has_other_voters ? '\1' : '\0');
  PutLittle(out, Crc32c(out, Crc32c(head)));
  return out;
}

// Without a lease, the checksum is 0 too.
std::string EncodeLease(std::chrono::milliseconds lease) {
  std::string out;
  PutLittle(out, static_cast<std::uint32_t>(lease.count()));
  PutLittle(out, lease.count() == 0 ? std::uint32_t{0} : Crc32c(out));
  return out;
}

// Returns false if the field is damaged.
bool DecodeLease(std::string_view slot_bytes, VoteRecord& record) {
  const std::string_view rest = slot_bytes.substr(std::min(kLeaseOffset, slot_bytes.size()));
  record.lease = std::chrono::milliseconds(Decoder(rest).Little<std::uint32_t>());
  return rest.starts_with(EncodeLease(record.lease));
}

// Returns false if the trailer is damaged.
bool DecodeTrailer(std::string_view slot_bytes, VoteSlot& slot) {
  const std::string_view trailer =
      slot_bytes.substr(std::min(kTrailerOffset, slot_bytes.size()), kTrailerFieldBytes + 4);
  Decoder in(trailer);
  const auto number = [&in] { return in.Little<std::uint64_t>(); };
  VoteRecord& record = slot.record;
  record.identity = {number(), {number()}, number()};
  record.log_end = {{number()}, number(), {number()}};
  record.loss.bound = {{number()}, {number()}};
  record.loss.kind = static_cast<PossibleLoss::Kind>(in.Little<std::uint8_t>());
  record.has_other_voters = in.Little<std::uint8_t>() != 0;
  const auto checksum = in.Little<std::uint32_t>();
  slot.is_mirrored = trailer.find_first_not_of('\0') != std::string_view::npos;
  return in.ok() && record.loss.kind <= PossibleLoss::Kind::kVote &&
         (!slot.is_mirrored || checksum == Crc32c(trailer.substr(0, kTrailerFieldBytes),
                                                  Crc32c(slot_bytes.substr(0, kSummedBytes))));
}

using VoteSlots = std::array<std::optional<VoteSlot>, 2>;

Result<VoteSlots> ReadVoteSlots(FileSystem& files, const std::string& path) {
  Result<std::unique_ptr<ReadableFile>> file = files.OpenUncached(path);
  if (!file && file.error().code == ErrorCode::kNotFound) {
    return Error{ErrorCode::kCorruption, path + ": file is missing, so this node's vote is lost"};
  }
  if (!file) {
    return file.error();
  }
  VoteSlots slots;
  std::string bytes(kSlotBytes, '\0');
  for (std::size_t index = 0; index < slots.size(); ++index) {
    FIRN_TRY_ASSIGN(const std::size_t count, (*file)->Read(index * kSlotBytes, bytes));
    FIRN_TRY_ASSIGN(slots[index], DecodeVoteSlot(std::string_view(bytes).substr(0, count), index));
  }
  return slots;
}

}  // namespace

std::string Encode(const VoteSlot& slot, std::size_t slot_index) {
  std::string fields;
  PutLittle(fields, slot.record.term.value);
  PutLittle(fields, slot.record.vote.value);
  PutLittle(fields, slot.record.store);
  std::string bytes = EncodeSlot(slot.record.loss ? kVoteInDoubtFormat : kVoteFormat,
                                 slot.generation, fields, slot_index);
  if (slot.is_mirrored) {
    const std::string trailer =
        EncodeTrailer(slot.record, std::string_view(bytes).substr(0, kSummedBytes)) +
        EncodeLease(slot.record.lease);
    bytes.replace(kTrailerOffset, trailer.size(), trailer);
  }
  return bytes;
}

Result<std::optional<VoteSlot>> DecodeVoteSlot(std::string_view bytes, std::size_t slot_index) {
  Result<std::optional<Slot>> head = DecodeSlot(kVoteFormat, bytes, slot_index);
  if (!head) {
    head = DecodeSlot(kVoteInDoubtFormat, bytes, slot_index);
  }
  FIRN_TRY_ASSIGN(const std::optional<Slot> slot, std::move(head));
  if (!slot) {
    return std::optional<VoteSlot>();
  }
  Decoder fields(slot->fields);
  VoteSlot vote{.generation = slot->generation, .record = {}};
  vote.record.term = {fields.Little<std::uint64_t>()};
  vote.record.vote = {fields.Little<std::uint64_t>()};
  vote.record.store = fields.Little<std::uint64_t>();
  return DecodeTrailer(bytes, vote) && DecodeLease(bytes, vote.record) ? std::optional(vote)
                                                                       : std::nullopt;
}

Result<std::unique_ptr<VoteFile>> VoteFile::Create(FileSystem& files, const std::string& directory,
                                                   const VoteRecord& record) {
  const std::string path = JoinPath(directory, kVoteFileName);
  if (const auto present = files.OpenReadable(path); present) {
    return Error{ErrorCode::kAlreadyExists, path};
  }
  std::unique_ptr<VoteFile> made = Replacement(files, directory, record);
  FIRN_TRY(made->Write(record));
  return made;
}

std::unique_ptr<VoteFile> VoteFile::Replacement(FileSystem& files, const std::string& directory,
                                                const VoteRecord& record) {
  return std::unique_ptr<VoteFile>(new VoteFile(files, directory, record));
}

Result<std::unique_ptr<VoteFile>> VoteFile::Open(FileSystem& files, const std::string& directory) {
  const std::string path = JoinPath(directory, kVoteFileName);
  FIRN_TRY_ASSIGN(const VoteSlots slots, ReadVoteSlots(files, path));
  const auto found = std::ranges::max_element(
      slots, {}, [](const auto& slot) { return slot ? slot->generation : 0; });
  std::optional<VoteSlot> newest = *found;
  // Earlier releases never repeat a record, so this one has lost its trailer to zeros.
  if (const auto& other = slots[found == slots.begin() ? 1 : 0];
      newest && other && !newest->is_mirrored && other->is_mirrored &&
      newest->record == VoteRecord{other->record.term, other->record.vote, other->record.store}) {
    newest = {newest->generation, other->record};
  }
  if (!newest || (!newest->is_mirrored && !(slots[0] && slots[1]))) {
    return Error{ErrorCode::kCorruption, path + ": checksum mismatch, so this node's vote is lost"};
  }
  std::unique_ptr<VoteFile> opened = Replacement(files, directory, newest->record);
  opened->generation_ = newest->generation;
  return opened;
}

VoteRecord VoteFile::record() const {
  const MutexLock lock(mutex_);
  return record_;
}

Result<void> VoteFile::Write(const VoteRecord& record) {
  if (is_intact_ && record == this->record()) {
    return {};
  }
  const bool is_first = file_ == nullptr;
  if (is_first) {
    FIRN_TRY_ASSIGN(file_,
                    TwoSlotFile::Open(files_, JoinPath(directory_, kVoteFileName), generation_));
  }
  is_intact_ = false;
  for (int copy = 0; copy < 2; ++copy) {
    FIRN_TRY(file_->Write([&](std::uint64_t generation, std::size_t slot_index) {
      generation_ = generation;
      return Encode({.generation = generation, .record = record}, slot_index);
    }));
  }
  if (is_first) {
    FIRN_TRY(files_.SyncDirectory(directory_));
  }
  is_intact_ = true;
  const MutexLock lock(mutex_);
  record_ = record;
  return {};
}

Result<bool> VoteFile::Scrub() {
  const Result<VoteSlots> slots = ReadVoteSlots(files_, JoinPath(directory_, kVoteFileName));
  if (!slots && slots.error().code != ErrorCode::kCorruption) {
    return slots.error();
  }
  const VoteRecord current = record();
  const auto is_current = [&](const auto& slot) { return slot && slot->record == current; };
  if (slots && std::ranges::all_of(*slots, is_current)) {
    return false;
  }
  if (slots && !(*slots)[generation_ % 2]) {
    ++generation_;  // Overwrite the bad slot first: the other is the only copy.
  }
  file_.reset();
  is_intact_ = false;
  FIRN_TRY(Write(current));
  return true;
}

}  // namespace firn
