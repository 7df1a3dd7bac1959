// SPDX-License-Identifier: Apache-2.0

#include "replica/backup/backup_writer.h"

#include "base/check.h"
#include "base/coding.h"
#include "base/crc.h"
#include "replica/backup/backup_format.h"

namespace firn {

std::string BackupWriter::Head(const BackupHead& head) {
  std::string fields;
  for (const std::uint64_t field :
       {head.cluster, head.index, head.term, head.revision, head.files, head.bytes}) {
    PutLittle(fields, field);
  }
  std::string bytes(kBackupMagic);
  PutLittle(bytes, head.is_database ? kDatabaseBackupVersion : kBackupVersion);
  checksum_ = Crc32c(fields, Crc32c(bytes));
  PutLittle(bytes, checksum_);
  bytes += fields;
  written_ = bytes.size();
  return bytes;
}

std::string BackupWriter::File(std::string_view name, std::uint64_t size) {
  std::string payload;
  PutLittle(payload, size);
  payload += name;
  return Block(BackupBlock::kFile, payload);
}

std::string BackupWriter::Part(std::string_view bytes) {
  FIRN_CHECK(!bytes.empty() && bytes.size() <= kBackupPartBytesMax, bytes.size());
  return Block(BackupBlock::kPart, bytes);
}

std::string BackupWriter::End() {
  std::string payload;
  PutLittle(payload, written_);
  return Block(BackupBlock::kEnd, payload);
}

std::string BackupWriter::Block(BackupBlock kind, std::string_view payload) {
  std::string block;
  block.reserve(kBlockFrameBytes + payload.size());
  PutLittle(block, std::uint32_t{0});  // Placeholder for the checksum.
  PutLittle(block, static_cast<std::uint32_t>(payload.size()));
  PutLittle(block, static_cast<std::uint8_t>(kind));
  block += payload;
  checksum_ = Crc32c(std::string_view(block).substr(sizeof checksum_), checksum_);
  StoreLittle(block.data(), checksum_);
  written_ += block.size();
  return block;
}

}  // namespace firn
