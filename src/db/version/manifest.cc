// SPDX-License-Identifier: Apache-2.0
#include "db/version/manifest.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/crc.h"
#include "sstable/block_format.h"

namespace firn {

namespace {

constexpr std::string_view kNamePrefix = "MANIFEST-";
constexpr std::string_view kManifestMagic = "FIRNMANI";
constexpr std::uint32_t kManifestVersion = 1;
constexpr std::size_t kHeaderBytes = 8 + 4 + 4 + 8 + 4;
constexpr std::size_t kFrameHeaderBytes = 4 + 4;

// The edit is `encoded_edit`, followed by `more_bytes` with which the caller extends the checksum.
std::uint32_t FrameChecksum(ManifestNumber number, std::uint64_t offset,
                            std::string_view encoded_edit, std::size_t more_bytes = 0) {
  std::string place;
  PutLittle(place, number.value);
  PutLittle(place, offset);
  PutLittle(place, static_cast<std::uint32_t>(encoded_edit.size() + more_bytes));
  return Crc32c(encoded_edit, Crc32c(place));
}

// Appends a frame up to the range tombstones that end its edit.
void PutFrame(std::string& out, std::pair<ManifestNumber, std::uint64_t> place,
              std::string_view encoded_edit, const RangeSet& range_tombstones) {
  std::size_t more_bytes = 0;
  EncodeInPieces(range_tombstones, [&more_bytes](std::string_view piece) {
    more_bytes += piece.size();
    return Result<void>();
  }).value();
  std::uint32_t checksum = FrameChecksum(place.first, place.second, encoded_edit, more_bytes);
  EncodeInPieces(range_tombstones, [&checksum](std::string_view piece) {
    checksum = Crc32c(piece, checksum);
    return Result<void>();
  }).value();
  PutLittle(out, static_cast<std::uint32_t>(encoded_edit.size() + more_bytes));
  PutLittle(out, checksum);
  out.append(encoded_edit);
}

Result<void> CheckHeader(Decoder& in, std::string_view bytes, ManifestNumber number) {
  const std::string name = ManifestFileName(number);
  const std::string_view magic = in.Bytes(kManifestMagic.size());
  const auto version = in.Little<std::uint32_t>();
  const auto features = in.Little<std::uint32_t>();
  const auto stored_number = in.Little<std::uint64_t>();
  const auto checksum = in.Little<std::uint32_t>();
  if (!in.ok() || magic != kManifestMagic ||
      checksum != Crc32c(bytes.substr(0, kHeaderBytes - 4))) {
    return Error{ErrorCode::kCorruption, name + " @0: bad header"};
  }
  if (version != kManifestVersion || features != 0) {
    return Error{ErrorCode::kUnsupported,
                 name + ": format version " + std::to_string(version) + " with features " +
                     std::to_string(features) + ", this program reads version " +
                     std::to_string(kManifestVersion) + " without features"};
  }
  if (stored_number != number.value) {
    return Error{ErrorCode::kCorruption,
                 name + " @0: header belongs to manifest " + std::to_string(stored_number)};
  }
  return {};
}

// Returns the next frame's edit, or nullopt at the end or at an invalid frame.
std::optional<std::string_view> ReadFrame(Decoder& in, ManifestNumber number,
                                          std::uint64_t offset) {
  const auto length = in.Little<std::uint32_t>();
  const auto checksum = in.Little<std::uint32_t>();
  const std::string_view encoded_edit = in.Bytes(length);
  if (!in.ok() || encoded_edit.empty() || checksum != FrameChecksum(number, offset, encoded_edit)) {
    return std::nullopt;
  }
  return encoded_edit;
}

// `bytes` start at `offset` of the file, which is 0 or the end of a frame.
Result<ManifestContent> ParseEdits(std::string_view bytes, ManifestNumber number,
                                   std::uint64_t offset, std::uint64_t edits_max) {
  Decoder in(bytes);
  if (offset == 0) {
    FIRN_TRY(CheckHeader(in, bytes, number));
  }
  ManifestContent content{.edits = {}, .valid_bytes = offset == 0 ? kHeaderBytes : offset};
  while (content.edits.size() < edits_max) {
    const std::optional<std::string_view> encoded_edit = ReadFrame(in, number, content.valid_bytes);
    if (!encoded_edit) {
      break;
    }
    Result<VersionEdit> edit = DecodeVersionEdit(*encoded_edit);
    if (!edit) {
      return Error{edit.error().code, ManifestFileName(number) + " @" +
                                          std::to_string(content.valid_bytes) + ": " +
                                          edit.error().context};
    }
    content.edits.push_back(*std::move(edit));
    content.valid_bytes += kFrameHeaderBytes + encoded_edit->size();
  }
  return content;
}

struct ManifestRead {
  std::string path;
  ManifestPosition durable;
  ManifestPrefix known;
};

Result<std::string> ReadFileFrom(FileSystem& files, const std::string& path, std::uint64_t offset) {
  FIRN_TRY_ASSIGN(const std::unique_ptr<ReadableFile> file, files.OpenReadable(path));
  FIRN_TRY_ASSIGN(const std::uint64_t size, file->Size());
  std::string bytes(size - std::min(size, offset), '\0');
  FIRN_TRY_ASSIGN(const std::size_t count, file->Read(offset, bytes));
  bytes.resize(count);
  return bytes;
}

Result<ManifestContent> ReadEdits(FileSystem& files, const ManifestRead& read,
                                  std::uint64_t edits_max) {
  const Result<std::string> bytes = ReadFileFrom(files, read.path, read.known.bytes);
  if (!bytes) {
    const bool missing = bytes.error().code == ErrorCode::kNotFound;
    return missing ? Error{ErrorCode::kCorruption,
                           read.path + ": file is missing, but SUPER refers to it"}
                   : bytes.error();
  }
  FIRN_TRY_ASSIGN(ManifestContent content,
                  ParseEdits(*bytes, read.durable.manifest, read.known.bytes, edits_max));
  const std::uint64_t edits = read.known.edits + content.edits.size();
  if (edits < read.durable.edit) {
    return Error{ErrorCode::kCorruption, read.path + " @" + std::to_string(content.valid_bytes) +
                                             ": damaged after " + std::to_string(edits) +
                                             " edits, " + std::to_string(read.durable.edit) +
                                             " were durable"};
  }
  return content;
}

}  // namespace

std::string ManifestFileName(ManifestNumber number) {
  std::string digits = std::to_string(number.value);
  digits.insert(0, digits.size() < 6 ? 6 - digits.size() : 0, '0');
  return std::string(kNamePrefix) + digits;
}

std::optional<ManifestNumber> ParseManifestName(std::string_view file_name) {
  if (!file_name.starts_with(kNamePrefix)) {
    return std::nullopt;
  }
  const std::string_view digits = file_name.substr(kNamePrefix.size());
  ManifestNumber number;
  std::from_chars(digits.data(), digits.data() + digits.size(), number.value);
  return ManifestFileName(number) == file_name ? std::optional(number) : std::nullopt;
}

std::string EncodeManifestHeader(ManifestNumber number) {
  std::string out(kManifestMagic);
  PutLittle(out, kManifestVersion);
  PutLittle(out, std::uint32_t{0});  // Feature bits.
  PutLittle(out, number.value);
  PutLittle(out, Crc32c(out));
  return out;
}

std::string EncodeManifestFrame(ManifestNumber number, std::uint64_t offset,
                                std::string_view encoded_edit) {
  std::string out;
  PutFrame(out, {number, offset}, encoded_edit, {});
  return out;
}

Result<ManifestContent> ParseManifest(std::string_view bytes, ManifestNumber number) {
  return ParseEdits(bytes, number, 0, UINT64_MAX);
}

Result<ManifestContent> ReadManifest(FileSystem& files, const std::string& directory,
                                     ManifestPosition durable) {
  return ReadEdits(files, {JoinPath(directory, ManifestFileName(durable.manifest)), durable, {}},
                   UINT64_MAX);
}

Result<ManifestContent> ReadDurableEdits(FileSystem& files, const std::string& directory,
                                         ManifestPosition durable, ManifestPrefix known) {
  return ReadEdits(files, {JoinPath(directory, ManifestFileName(durable.manifest)), durable, known},
                   durable.edit - known.edits);
}

Result<std::unique_ptr<ManifestWriter>> ManifestWriter::Create(FileSystem& files,
                                                               const std::string& directory,
                                                               ManifestNumber number,
                                                               std::span<const std::string> edits,
                                                               const RangeSet& range_tombstones) {
  FIRN_TRY_ASSIGN(std::unique_ptr<AppendableFile> file,
                  files.CreateAppendable(JoinPath(directory, ManifestFileName(number))));
  std::unique_ptr<ManifestWriter> writer(new ManifestWriter(std::move(file), number));
  const std::string header = EncodeManifestHeader(number);
  FIRN_TRY(writer->file_->Append(header));
  writer->bytes_ = header.size();
  FIRN_TRY(writer->AppendEncoded(edits, range_tombstones));
  writer->first_bytes_ = writer->bytes_;
  FIRN_TRY(files.SyncDirectory(directory));
  return writer;
}

Result<void> ManifestWriter::Append(VersionEdit edit) {
  const RangeSet range_tombstones = std::exchange(edit.range_tombstones, {});
  const std::string encoded = Encode(edit);
  return AppendEncoded({&encoded, 1}, range_tombstones);
}

Result<void> ManifestWriter::AppendEncoded(std::span<const std::string> edits,
                                           const RangeSet& range_tombstones) {
  constexpr std::size_t kBufferBytes = 64 << 10;
  std::string frames;
  for (const std::string& edit : edits) {
    PutFrame(frames, {position_.manifest, bytes_ + frames.size()}, edit,
             &edit == &edits.back() ? range_tombstones : RangeSet());
  }
  std::uint64_t written = 0;
  FIRN_TRY(EncodeInPieces(range_tombstones, [&](std::string_view piece) -> Result<void> {
    if (!piece.empty() && frames.size() >= kBufferBytes) {
      FIRN_TRY(file_->Append(frames));
      written += frames.size();
      frames.clear();
    }
    frames.append(piece);
    return {};
  }));
  FIRN_TRY(file_->Append(frames));
  FIRN_TRY(file_->Sync());
  file_->ReleaseDescriptor();
  bytes_ += written + frames.size();
  position_.edit += edits.size();
  return {};
}

}  // namespace firn
