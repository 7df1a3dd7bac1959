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
namespace {

constexpr std::string_view kSavedPiecePrefix = "ARCHIVE-PIECE-";

}  // namespace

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

Result<void> SavedPieces::Add(std::uint64_t number, std::string_view piece) {
  FIRN_TRY_ASSIGN(std::unique_ptr<AppendableFile> created, files_.CreateAppendable(PathOf(number)));
  ProvisionalFile file(files_, PathOf(number), std::move(created));
  FIRN_TRY(file.Append(piece));
  FIRN_TRY(file.Keep());
  sizes_[number] = piece.size();
  bytes_ += piece.size();
  return {};
}

Result<bool> SavedPieces::Upload(ArchiveStore& store, std::uint64_t log_end,
                                 const std::function<Result<void>()>& proceed) {
  for (; !empty(); DeleteFirst()) {
    FIRN_TRY(proceed());
    const std::uint64_t number = sizes_.begin()->first;
    const Result<std::string> piece = ReadWholeFile(files_, PathOf(number));
    bool is_stored = false;
    if (number <= log_end && piece && CheckWholePiece(*piece, number)) {
      FIRN_TRY_ASSIGN(is_stored, store.PutOnce(PieceObject(number), *piece));
    }
    if (!is_stored) {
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
