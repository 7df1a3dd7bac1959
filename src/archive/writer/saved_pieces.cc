// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/saved_pieces.h"

#include <algorithm>
#include <memory>
#include <vector>

#include "archive/format/frames.h"
#include "archive/format/log_piece.h"
#include "base/check.h"
#include "env/provisional_file.h"

namespace firn {

std::string SavedPieces::PathOf(std::uint64_t number) const {
  return JoinPath(directory_, std::string(kSavedPiecePrefix) + SortableNumber(number));
}

Result<void> SavedPieces::Load(std::uint64_t end) {
  FIRN_TRY_ASSIGN(const std::vector<std::string> names, files_.List(directory_));
  for (const std::string& name : names) {
    const std::uint64_t number = NumberAfter(kSavedPiecePrefix, name);
    if (number > 0 && number < end) {
      const auto file = files_.OpenReadable(PathOf(number));
      sizes_[number] = file ? (*file)->Size().value_or(0) : 0;
      bytes_ += sizes_[number];
    } else if (number > 0) {
      FIRN_TRY(files_.Delete(JoinPath(directory_, name)));
    }
  }
  return {};
}

Result<void> SavedPieces::Add(std::uint64_t number, std::string_view header) {
  PieceContent piece(files_);
  piece.PrependHeader(header);
  return Add(number, piece);
}

Result<void> SavedPieces::Add(std::uint64_t number, PieceContent& piece) {
  FIRN_TRY_ASSIGN(std::unique_ptr<AppendableFile> created, files_.CreateAppendable(PathOf(number)));
  ProvisionalFile file(files_, PathOf(number), std::move(created));
  FIRN_TRY(piece.MoveTo(file));
  FIRN_TRY(file.Keep());
  sizes_[number] = piece.bytes();
  bytes_ += piece.bytes();
  return {};
}

// Checks the header and the sizes. The piece checks each frame as the upload reads it.
Result<void> SavedPieces::FindFrames(std::uint64_t number, PieceContent& piece) const {
  constexpr std::uint64_t kSavedHeaderBytesMax = 256 << 10;
  constexpr std::size_t kFrameStartBytes = 21;  // The codec and two varints.
  const std::string path = PathOf(number);
  Error damaged{ErrorCode::kCorruption, path + ": truncated or damaged"};
  FIRN_TRY_ASSIGN(const auto file, files_.OpenReadable(path));
  FIRN_TRY_ASSIGN(const std::uint64_t size, file->Size());
  std::string bytes(std::min(size, kSavedHeaderBytesMax), '\0');
  FIRN_TRY(file->Read(0, bytes));
  Decoder start(bytes);
  FIRN_TRY_ASSIGN(const PieceHeader header, TakePieceHeader(start, number));
  piece.PrependHeader(std::string_view(bytes).substr(0, bytes.size() - start.rest().size()));
  if (piece.bytes() + header.frames_bytes != size) {
    return damaged;
  }
  while (piece.bytes() < size) {
    bytes.assign(kFrameStartBytes, '\0');
    FIRN_TRY(file->Read(piece.bytes(), bytes));
    Decoder frame(std::string_view(bytes).substr(1));
    frame.Varint();
    const std::uint64_t stored = frame.Varint();
    if (!frame.ok() || stored > size) {
      return damaged;
    }
    piece.AppendFrameFile(path, bytes.size() - frame.rest().size() + stored + sizeof(std::uint64_t),
                          piece.bytes());
  }
  return piece.bytes() == size ? Result<void>() : damaged;
}

Result<bool> SavedPieces::Upload(ArchiveStore& store, std::uint64_t log_end,
                                 const std::function<Result<void>()>& proceed) {
  for (; !empty(); DeleteFirst()) {
    FIRN_TRY(proceed());
    const std::uint64_t number = sizes_.begin()->first;
    PieceContent piece(files_);
    std::atomic<bool> is_readable = number <= log_end && FindFrames(number, piece);
    const auto read = [&](std::uint64_t offset, std::span<char> out) {
      Result<void> result = piece.Read(offset, out);
      if (!result && result.error().code != ErrorCode::kNoSpace) {  // Descriptors may be short.
        is_readable = false;
      }
      return result;
    };
    const Result<bool> put =
        is_readable ? store.PutOnce(PieceObject(number), {.bytes = piece.bytes(), .read = read})
                    : Result<bool>(false);
    if (!put && is_readable) {
      return put.error();
    }
    if (!put || !*put) {
      Discard();
      return false;
    }
    log_end = std::max(log_end, number + 1);
  }
  return true;
}

void SavedPieces::Discard() {
  while (!empty()) {
    DeleteFirst();
  }
}

void SavedPieces::DeleteFirst() {
  static_cast<void>(files_.Delete(PathOf(sizes_.begin()->first)));  // The next open retries.
  bytes_ -= sizes_.begin()->second;
  sizes_.erase(sizes_.begin());
}

}  // namespace firn
