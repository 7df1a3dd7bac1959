// SPDX-License-Identifier: Apache-2.0
#include "db/directory/number_file.h"

#include <utility>

#include "base/check.h"
#include "base/coding.h"

namespace firn {

Result<std::vector<std::uint64_t>> NumberFile::Read() {
  std::vector<std::uint64_t> numbers;
  Result<TwoSlotFile::Newest> newest = TwoSlotFile::Read(files_, path_, format_);
  if (!newest) {
    if (newest.error().code != ErrorCode::kNotFound &&
        newest.error().code != ErrorCode::kCorruption) {
      return std::move(newest).error();
    }
    generation_ = 0;
    return numbers;
  }
  FIRN_TRY_ASSIGN(const auto slot, DecodeSlot(format_, newest->bytes, newest->slot_index));
  generation_ = slot->generation;
  for (Decoder in(slot->fields); !in.done();) {
    numbers.push_back(in.Little<std::uint64_t>());
  }
  return numbers;
}

Result<void> NumberFile::Write(const std::vector<std::uint64_t>& numbers) {
  FIRN_CHECK(numbers.size() * sizeof(std::uint64_t) == format_.field_bytes);
  if (!generation_) {
    FIRN_TRY(Read());
  }
  std::string fields;
  for (const std::uint64_t number : numbers) {
    PutLittle(fields, number);
  }
  FIRN_TRY_ASSIGN(const auto file, TwoSlotFile::Open(files_, path_, *generation_));
  FIRN_TRY(file->Write([&](std::uint64_t generation, std::size_t slot_index) {
    return EncodeSlot(format_, generation, fields, slot_index);
  }));
  ++*generation_;
  return {};
}

}  // namespace firn
