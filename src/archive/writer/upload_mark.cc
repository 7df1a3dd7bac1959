// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/upload_mark.h"

#include <algorithm>
#include <vector>

namespace firn {
namespace {

constexpr SlotFormat kUploadMarkFormat{
    .name = "ARCHIVE-UPLOAD", .magic = "frnarchu", .field_bytes = 4 * sizeof(std::uint64_t)};

}  // namespace

UploadMarkFile::UploadMarkFile(FileSystem& files, const std::string& directory)
    : file_(files, directory, kUploadMarkFormat) {}

std::optional<UploadMark> UploadMarkFile::ReadMarkOf(std::uint64_t writer) {
  const std::vector<std::uint64_t> fields = file_.Read().value_or(std::vector<std::uint64_t>());
  if (fields.empty() || fields[0] != writer) {
    return std::nullopt;
  }
  return UploadMark{
      .writer = writer, .manifest = {fields[1]}, .durable = {fields[2]}, .log_end = fields[3]};
}

void UploadMarkFile::Begin(std::uint64_t writer, SequenceNumber durable, std::uint64_t log_end) {
  mark_ = {.writer = writer, .durable = durable, .log_end = log_end};
  Store();
}

void UploadMarkFile::NotePiece(const PieceHeader& piece, SequenceNumber durable) {
  if (mark_.writer != piece.writer ||
      (is_stored_ && std::max(piece.last.sequence, durable) <= mark_.durable &&
       current_manifest_() == mark_.manifest)) {
    return;
  }
  mark_.durable = std::max(mark_.durable, durable);
  mark_.log_end = piece.number + 1;
  Store();
}

void UploadMarkFile::Store() {
  mark_.manifest = current_manifest_();
  is_stored_ = file_.Write({mark_.writer, mark_.manifest.value, mark_.durable.value, mark_.log_end})
                   .has_value();
}

}  // namespace firn
