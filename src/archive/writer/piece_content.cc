// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/piece_content.h"

#include <algorithm>
#include <utility>

#include "archive/format/frames.h"
#include "base/check.h"

namespace firn {
namespace {

constexpr unsigned kFailedFrameLoadsMax = 3;

}  // namespace

void PieceContent::PrependHeader(std::string_view header) {
  bytes_ += header.size();
  parts_.push_front({.bytes = header.size(), .content = MappedString(header)});
}

void PieceContent::AppendFrame(MappedString frame) {
  const std::uint64_t bytes = frame.size();
  bytes_ += bytes;
  parts_.push_back({.bytes = bytes, .content = std::move(frame)});
}

void PieceContent::AppendFrameFile(std::string path, std::uint64_t bytes, std::uint64_t offset) {
  bytes_ += bytes;
  parts_.push_back({.bytes = bytes, .path = std::move(path), .offset = offset});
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
    FIRN_TRY_ASSIGN(const std::size_t count, file->Read(part.offset, std::span(loaded_)));
    if (count != part.bytes || !IsFrameIntact(loaded_)) {
      return Error{ErrorCode::kCorruption, part.path + ": truncated or damaged"};
    }
    loaded_part_ = &part;
  }
  return std::string_view(loaded_);
}

Result<void> PieceContent::MoveTo(ProvisionalFile& out) {
  MutexLock lock(mutex_);
  for (Part& part : parts_) {
    const Result<std::string_view> content = Load(part);
    if (!content) {
      part.failed_loads = kFailedFrameLoadsMax;
      return content.error();
    }
    if (!part.path.empty()) {
      static_cast<void>(files_.Delete(part.path));
    }
    FIRN_TRY(out.Append(*content));
  }
  return {};
}

Result<void> PieceContent::Read(std::uint64_t offset, std::span<char> out) {
  MutexLock lock(mutex_);
  for (auto part = parts_.begin(); part != parts_.end() && !out.empty(); ++part) {
    if (offset >= part->bytes) {
      offset -= part->bytes;
      continue;
    }
    const Result<std::string_view> content = Load(*part);
    if (!content) {
      // A lack of file descriptors says nothing about the frame.
      if (const ErrorCode code = content.error().code; code != ErrorCode::kNoSpace) {
        part->failed_loads += code == ErrorCode::kCorruption ? kFailedFrameLoadsMax : 1;
      }
      return content.error();
    }
    part->failed_loads = 0;
    out = out.subspan(content->copy(out.data(), out.size(), std::exchange(offset, 0)));
  }
  return {};
}

// A store may read the parts in any order, and repeat reads within one upload.
bool PieceContent::is_damaged() const {
  MutexLock lock(mutex_);
  return std::ranges::any_of(
      parts_, [](const Part& part) { return part.failed_loads >= kFailedFrameLoadsMax; });
}

}  // namespace firn
