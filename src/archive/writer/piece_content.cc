// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/piece_content.h"

#include <algorithm>
#include <utility>

#include "archive/format/frames.h"
#include "base/check.h"

namespace firn {

void PieceContent::PrependHeader(std::string_view header) {
  bytes_ += header.size();
  parts_.push_front({.bytes = header.size(), .content = MappedString(header)});
}

void PieceContent::AppendFrame(MappedString frame) {
  const std::uint64_t bytes = frame.size();
  bytes_ += bytes;
  parts_.push_back({.bytes = bytes, .content = std::move(frame)});
}

void PieceContent::AppendFrameFile(std::string path, std::uint64_t bytes) {
  bytes_ += bytes;
  parts_.push_back({.bytes = bytes, .path = std::move(path)});
}

std::uint64_t PieceContent::MemoryBytes() const {
  std::uint64_t in_memory = 0;
  std::uint64_t largest_file = 0;
  for (const Part& part : parts_) {
    in_memory += part.content.size();
    largest_file = std::max(largest_file, part.path.empty() ? 0 : part.bytes);
  }
  return in_memory + largest_file;
}

Result<std::string_view> PieceContent::Load(const Part& part) {
  if (part.path.empty()) {
    return std::string_view(part.content);
  }
  if (loaded_part_ != &part) {
    loaded_part_ = nullptr;
    loaded_.clear();  // Growing must not copy the previous frame.
    loaded_.resize(part.bytes);
    FIRN_TRY_ASSIGN(const auto file, files_.OpenReadable(part.path));
    FIRN_TRY_ASSIGN(const std::size_t count, file->Read(0, std::span(loaded_)));
    if (count != part.bytes || !IsFrameIntact(loaded_)) {
      return Error{ErrorCode::kCorruption, part.path + ": truncated or damaged"};
    }
    loaded_part_ = &part;
  }
  return std::string_view(loaded_);
}

Result<void> PieceContent::Read(std::uint64_t offset, std::span<char> out) {
  MutexLock lock(mutex_);
  const bool reaches_end = offset + out.size() == bytes_;
  for (auto part = parts_.begin(); part != parts_.end() && !out.empty(); ++part) {
    if (offset >= part->bytes) {
      offset -= part->bytes;
      continue;
    }
    const Result<std::string_view> content = Load(*part);
    if (!content) {
      constexpr unsigned kFailedReadsMax = 3;
      is_damaged_ =
          content.error().code == ErrorCode::kCorruption || ++failed_reads_ >= kFailedReadsMax;
      return content.error();
    }
    out = out.subspan(content->copy(out.data(), out.size(), std::exchange(offset, 0)));
  }
  failed_reads_ = reaches_end ? 0 : failed_reads_;
  return {};
}

}  // namespace firn
