// SPDX-License-Identifier: Apache-2.0
#include "replica/vote_file.h"

#include <utility>

#include "base/check.h"
#include "base/coding.h"

namespace firn {
namespace {

constexpr SlotFormat kFormat{
    .name = kVoteFileName, .magic = "FIRNVOTE", .version = 1, .field_bytes = 8 + 8 + 8};

}  // namespace

std::string Encode(const VoteSlot& slot, std::size_t slot_index) {
  std::string fields;
  PutLittle(fields, slot.record.term.value);
  PutLittle(fields, slot.record.vote.value);
  PutLittle(fields, slot.record.store);
  return EncodeSlot(kFormat, slot.generation, fields, slot_index);
}

Result<std::optional<VoteSlot>> DecodeVoteSlot(std::string_view bytes, std::size_t slot_index) {
  FIRN_TRY_ASSIGN(const std::optional<Slot> slot, DecodeSlot(kFormat, bytes, slot_index));
  if (!slot) {
    return std::optional<VoteSlot>();
  }
  Decoder fields(slot->fields);
  VoteSlot vote{.generation = slot->generation, .record = {}};
  vote.record.term = {fields.Little<std::uint64_t>()};
  vote.record.vote = {fields.Little<std::uint64_t>()};
  vote.record.store = fields.Little<std::uint64_t>();
  return std::optional(vote);
}

// Both slots are written, so that a slot without a checksum is damaged and never a new file.
Result<std::unique_ptr<VoteFile>> VoteFile::Create(FileSystem& files, const std::string& directory,
                                                   const VoteRecord& record) {
  const std::string path = JoinPath(directory, kVoteFileName);
  if (const auto present = files.OpenReadable(path); present) {
    return Error{ErrorCode::kAlreadyExists, path};
  }
  FIRN_TRY_ASSIGN(std::unique_ptr<TwoSlotFile> file, TwoSlotFile::Open(files, path, 0));
  std::unique_ptr<VoteFile> made(new VoteFile(std::move(file), {}));
  FIRN_TRY(made->Write(record));
  FIRN_TRY(made->Write(record));
  FIRN_TRY(files.SyncDirectory(directory));
  return made;
}

Result<std::unique_ptr<VoteFile>> VoteFile::Open(FileSystem& files, const std::string& directory) {
  const std::string path = JoinPath(directory, kVoteFileName);
  Result<TwoSlotFile::Newest> newest = TwoSlotFile::Read(files, path, kFormat);
  if (!newest && newest.error().code == ErrorCode::kNotFound) {
    return Error{ErrorCode::kCorruption, path + ": missing, and with it the votes of this node"};
  }
  FIRN_TRY(newest);
  FIRN_TRY_ASSIGN(const std::optional<VoteSlot> last,
                  DecodeVoteSlot(newest->bytes, newest->slot_index));
  FIRN_TRY_ASSIGN(std::unique_ptr<TwoSlotFile> file,
                  TwoSlotFile::Open(files, path, last->generation));
  return std::unique_ptr<VoteFile>(new VoteFile(std::move(file), last->record));
}

Result<void> VoteFile::Write(const VoteRecord& record) {
  FIRN_TRY(file_->Write([&record](std::uint64_t generation, std::size_t slot_index) {
    return Encode({.generation = generation, .record = record}, slot_index);
  }));
  record_ = record;
  return {};
}

}  // namespace firn
