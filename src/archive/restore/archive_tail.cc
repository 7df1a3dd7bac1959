// SPDX-License-Identifier: Apache-2.0
#include "archive/restore/archive_tail.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "archive/format/frames.h"
#include "archive/format/log_piece.h"
#include "archive/setup/archive_setup.h"
#include "base/check.h"
#include "env/parallel.h"

namespace firn {

void ArchiveTail::MoveTo(std::uint64_t piece) {
  piece_ = piece;
  pieces_.clear();
  offset_ = 0;
  position_ = {};
}

// Asks for more pieces at once while it finds them all.
Result<void> ArchiveTail::Download(const ArchiveBase& base) {
  constexpr std::uint64_t kRoundBytes = std::uint64_t{16} << 20;
  std::vector<std::optional<std::string>> found(
      std::clamp<std::uint64_t>(std::min(hits_, kRoundBytes / largest_), 1, kTransferThreads));
  FIRN_TRY(ForEachInParallel(
      scheduler_, kTransferLane.work, found.size(), [&](std::size_t index) -> Result<void> {
        FIRN_TRY_ASSIGN(found[index], store_.GetIfPresent(PieceObject(piece_ + index)));
        return {};
      }));
  if (!found.front() && piece_ < base.pieces_end) {
    return store_.At(PieceObject(piece_), {ErrorCode::kCorruption, "missing"});
  }
  for (std::optional<std::string>& piece : found) {
    if (!piece) {
      hits_ = 0;
      largest_ = 1;
      break;
    }
    ++hits_;
    largest_ = std::max<std::uint64_t>(largest_, piece->size());
    pieces_.push_back(*std::move(piece));
  }
  return {};
}

Result<bool> ArchiveTail::NextFrame(const ArchiveBase& base) {
  while (true) {
    if (pieces_.empty()) {
      FIRN_TRY(Download(base));
    }
    if (pieces_.empty()) {
      return false;
    }
    Decoder in(std::string_view(pieces_.front()).substr(offset_));
    if (offset_ == 0) {
      const Result<PieceHeader> header = TakePieceHeader(in, piece_);
      if (!header || header->frames_bytes != in.rest().size()) {
        return store_.At(PieceObject(piece_),
                         header ? Error{ErrorCode::kCorruption, "truncated"} : header.error());
      }
      if (header->run != base.run) {
        return false;
      }
      version_ = header->version;
    }
    if (!in.done()) {
      Result<std::string> frame = TakeFrame(in);
      if (!frame) {
        return store_.At(PieceObject(piece_), frame.error());
      }
      frame_ = *std::move(frame);
      offset_ = pieces_.front().size() - in.rest().size();
      return true;
    }
    pieces_.pop_front();
    ++piece_;
    offset_ = 0;
  }
}

Result<TailChunk> ArchiveTail::Read(const ArchiveBase& base, SequenceNumber sequence) {
  if (sequence < base.point.sequence) {
    return TailChunk{.records = {}, .is_last = true};
  }
  if (sequence < position_ || piece_ < base.first_piece) {
    MoveTo(base.first_piece);
  }
  TailChunk chunk;
  while (chunk.records.empty()) {
    FIRN_TRY_ASSIGN(const bool has_frame, NextFrame(base));
    if (!has_frame) {
      chunk.is_last = true;
      return chunk;
    }
    const Result<bool> visited = VisitBlock(frame_, version_, [&](const ArchivedRecord& record) {
      if (record.first > sequence) {
        chunk.records.push_back({.first = record.first, .operations = record.operations});
      }
      position_ = record.last;
      return true;
    });
    if (!visited) {
      Error error = store_.At(PieceObject(piece_), visited.error());
      MoveTo(0);
      return error;
    }
  }
  newest_ = std::max(newest_, position_);
  return chunk;
}

}  // namespace firn
