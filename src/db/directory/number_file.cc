// SPDX-License-Identifier: Apache-2.0
#include "db/directory/number_file.h"

#include <memory>

#include "base/check.h"
#include "base/coding.h"

namespace firn {
namespace {

// Stands in for a file while that is being replaced.
std::string SparePathOf(const std::string& path) { return path + "-SPARE"; }

bool HasNoIntactSlot(const Result<TwoSlotFile::Newest>& newest) {
  return !newest && (newest.error().code == ErrorCode::kNotFound ||
                     newest.error().code == ErrorCode::kCorruption);
}

// Needs only the directory's permission. A FileSystem cannot rename, so the spare has the content
// while the file is absent or torn.
Result<void> ReplaceSlotFile(FileSystem& files, const std::string& path,
                             const TwoSlotFile::Encoder& encode) {
  const std::string spare = SparePathOf(path);
  for (const std::string& target : {spare, path}) {
    if (Result<void> deleted = files.Delete(target);
        !deleted && deleted.error().code != ErrorCode::kNotFound) {
      return deleted;
    }
    FIRN_TRY_ASSIGN(const auto file, TwoSlotFile::Open(files, target, 0));
    FIRN_TRY(file->Write(encode));
    FIRN_TRY(files.SyncDirectory(path.substr(0, path.rfind('/'))));
  }
  static_cast<void>(files.Delete(spare));  // The file takes precedence over a leftover.
  return {};
}

}  // namespace

Result<std::vector<std::uint64_t>> NumberFile::Read() {
  std::vector<std::uint64_t> numbers;
  Result<TwoSlotFile::Newest> newest = TwoSlotFile::Read(files_, path_, format_);
  if (HasNoIntactSlot(newest)) {
    newest = TwoSlotFile::Read(files_, SparePathOf(path_), format_);
  }
  if (HasNoIntactSlot(newest)) {
    generation_ = 0;
    return numbers;
  }
  FIRN_TRY(newest);
  FIRN_TRY_ASSIGN(const auto slot, DecodeSlot(format_, newest->bytes, newest->slot_index));
  generation_ = slot->generation;
  for (Decoder in(slot->fields); !in.done();) {
    numbers.push_back(in.Little<std::uint64_t>());
  }
  return numbers;
}

Result<void> NumberFile::Write(const std::vector<std::uint64_t>& numbers) {
  FIRN_CHECK(numbers.size() * sizeof(std::uint64_t) == format_.field_bytes);
  std::string fields;
  for (const std::uint64_t number : numbers) {
    PutLittle(fields, number);
  }
  const TwoSlotFile::Encoder encode = [&](std::uint64_t generation, std::size_t slot_index) {
    return EncodeSlot(format_, generation, fields, slot_index);
  };
  const auto open = [this]() -> Result<std::unique_ptr<TwoSlotFile>> {
    if (!generation_) {
      FIRN_TRY(Read());
    }
    return TwoSlotFile::Open(files_, path_, *generation_);
  };
  const Result<std::unique_ptr<TwoSlotFile>> file = open();
  // The file may belong to another user, such as root after a script.
  if (!file && file.error().code == ErrorCode::kIo) {
    generation_.reset();
    return ReplaceSlotFile(files_, path_, encode);
  }
  if (!file) {
    return file.error();
  }
  FIRN_TRY((*file)->Write(encode));
  ++*generation_;
  return {};
}

}  // namespace firn
