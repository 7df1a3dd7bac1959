// SPDX-License-Identifier: Apache-2.0

#include "replica/backup/backup_reader.h"

#include <algorithm>
#include <utility>

#include "archive/stores/archive_marks.h"
#include "base/check.h"
#include "base/coding.h"
#include "base/crc.h"
#include "base/text/hex.h"
#include "replica/backup/backup_format.h"

namespace firn {

namespace {

using std::string_view_literals::operator""sv;

constexpr std::size_t kNameBytesMax = 64;

// Magic numbers of formats that users may have compressed a backup with.
constexpr std::pair<std::string_view, std::string_view> kCompressed[] = {
    {"\x1f\x8b"sv, "gzip"},    {"\x28\xb5\x2f\xfd"sv, "zstd"},
    {"\xfd\x37zXZ\0"sv, "xz"}, {"\x04\x22\x4d\x18"sv, "lz4"},
    {"BZh"sv, "bzip2"},        {"PK\x03\x04"sv, "zip"}};

// A restore uses the name in a path.
bool IsFileName(std::string_view name) {
  const auto is_plain = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
           c == '_' || c == '.';
  };
  return !name.empty() && name.size() <= kNameBytesMax && name.front() != '.' &&
         std::ranges::all_of(name, is_plain);
}

}  // namespace

Result<void> BackupReader::Take(std::string_view bytes) {
  pending_ += bytes;
  std::string_view rest = pending_;
  while (!rest.empty()) {
    FIRN_TRY_ASSIGN(const std::size_t taken, head_ ? ParseBlock(rest) : ParseHeader(rest));
    if (taken == 0) {
      break;
    }
    rest.remove_prefix(taken);
    offset_ += taken;
  }
  pending_.erase(0, pending_.size() - rest.size());
  return {};
}

Result<void> BackupReader::End() const {
  if (has_ended_) {
    return {};
  }
  if (offset_ == 0 && pending_.empty()) {
    return Failure(ErrorCode::kCorruption, "is empty");
  }
  if (offset_ == 0 && !kBackupMagic.starts_with(pending_.substr(0, kBackupMagic.size()))) {
    return NotABackup(pending_);
  }
  const std::uint64_t has = offset_ + pending_.size();
  return Failure(ErrorCode::kCorruption,
                 "is truncated after " + std::to_string(has) + " bytes" +
                     (head_ ? ", with " + std::to_string(file_bytes_) + " of the " +
                                  std::to_string(head_->bytes) + " bytes of file data"
                            : ""));
}

Result<std::size_t> BackupReader::ParseHeader(std::string_view bytes) {
  if (bytes.size() < kBackupMagic.size()) {
    return std::size_t{0};
  }
  if (!bytes.starts_with(kBackupMagic)) {
    return NotABackup(bytes);
  }
  if (bytes.size() < kBackupHeadBytes) {
    return std::size_t{0};
  }
  Decoder in(bytes.substr(kBackupMagic.size(), kBackupHeadBytes - kBackupMagic.size()));
  const auto version = in.Little<std::uint32_t>();
  checksum_ = in.Little<std::uint32_t>();
  const std::size_t summed = kBackupMagic.size() + sizeof version;
  FIRN_TRY(VerifyChecksum(Crc32c(in.rest(), Crc32c(bytes.substr(0, summed))), checksum_));
  if (version != kBackupVersion && version != kDatabaseBackupVersion) {
    return Failure(ErrorCode::kUnsupported, "is a backup of version " + std::to_string(version) +
                                                "; this program reads versions up to " +
                                                std::to_string(kDatabaseBackupVersion));
  }
  BackupHead head{.is_database = version == kDatabaseBackupVersion};
  for (std::uint64_t* field :
       {&head.cluster, &head.index, &head.term, &head.revision, &head.files, &head.bytes}) {
    *field = in.Little<std::uint64_t>();
  }
  head_ = head;
  FIRN_TRY(visitor_.OnHead(head));
  return kBackupHeadBytes;
}

Result<std::size_t> BackupReader::ParseBlock(std::string_view bytes) {
  if (has_ended_) {
    return Damaged("trailing data after the end of the backup");
  }
  if (bytes.size() < kBlockFrameBytes) {
    return std::size_t{0};
  }
  Decoder in(bytes);
  const auto checksum = in.Little<std::uint32_t>();
  const auto length = in.Little<std::uint32_t>();
  const auto kind = in.Little<std::uint8_t>();
  if (length > kBackupPartBytesMax) {
    return Damaged("oversized block of " + std::to_string(length) + " bytes");
  }
  const std::size_t size = kBlockFrameBytes + length;
  if (bytes.size() < size) {
    return std::size_t{0};
  }
  const std::string_view summed = bytes.substr(0, size).substr(sizeof checksum);
  FIRN_TRY(VerifyChecksum(Crc32c(summed, checksum_), checksum));
  checksum_ = checksum;
  FIRN_TRY(Visit(kind, in.Bytes(length)));
  return size;
}

Result<void> BackupReader::Visit(std::uint8_t kind, std::string_view payload) {
  switch (static_cast<BackupBlock>(kind)) {
    case BackupBlock::kFile: return VisitFile(payload);
    case BackupBlock::kPart: return VisitPart(payload);
    case BackupBlock::kEnd: return VisitEnd(payload);
  }
  return Damaged("unknown block type " + std::to_string(kind));
}

// Names must ascend, which rules out duplicates.
Result<void> BackupReader::VisitFile(std::string_view payload) {
  Decoder in(payload);
  const auto size = in.Little<std::uint64_t>();
  const std::string name(in.rest());
  if (!in.ok() || !IsFileName(name) || name <= name_ || remaining_ != 0 || files_ == head_->files ||
      size > head_->bytes - file_bytes_) {
    return Damaged("invalid or unexpected file header");
  }
  ++files_;
  name_ = name;
  remaining_ = size;
  FIRN_TRY(visitor_.OnFile(name, size));
  return size == 0 ? visitor_.OnFileEnd() : Result<void>();
}

Result<void> BackupReader::VisitPart(std::string_view payload) {
  if (payload.empty() || payload.size() > remaining_) {
    return Damaged("data block does not fit its file");
  }
  remaining_ -= payload.size();
  file_bytes_ += payload.size();
  FIRN_TRY(visitor_.OnPart(payload));
  return remaining_ == 0 ? visitor_.OnFileEnd() : Result<void>();
}

Result<void> BackupReader::VisitEnd(std::string_view payload) {
  Decoder in(payload);
  const auto before = in.Little<std::uint64_t>();
  if (!in.ok() || !in.done() || before != offset_ || remaining_ != 0 || files_ != head_->files ||
      file_bytes_ != head_->bytes) {
    return Damaged("premature end marker");
  }
  has_ended_ = true;
  return {};
}

Result<void> BackupReader::VerifyChecksum(std::uint32_t actual, std::uint32_t expected) const {
  if (actual == expected) {
    return {};
  }
  return Damaged("checksum " + text::HexNumber(actual, 8) + " want " +
                 text::HexNumber(expected, 8));
}

Error BackupReader::Failure(ErrorCode code, const std::string& what) const {
  return {code, source_ + " " + what};
}

Error BackupReader::Damaged(const std::string& how) const {
  return Failure(ErrorCode::kCorruption, "is damaged @" + std::to_string(offset_) + ": " + how);
}

Error BackupReader::NotABackup(std::string_view bytes) const {
  if (bytes.starts_with(kEncryptedMagic)) {
    return Failure(ErrorCode::kInvalidArgument, std::string(kKeyIsNeeded));
  }
  for (const auto& [magic, name] : kCompressed) {
    if (bytes.starts_with(magic)) {
      return Failure(ErrorCode::kInvalidArgument,
                     "is compressed with " + std::string(name) + "; decompress it first");
    }
  }
  return Failure(ErrorCode::kInvalidArgument, "is not a Firn backup");
}

}  // namespace firn
