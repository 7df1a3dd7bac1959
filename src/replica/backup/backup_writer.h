// SPDX-License-Identifier: Apache-2.0
//
// Encodes a backup piece by piece. Checksums are chained, so pieces must be emitted in call order:
// Head, then File and its Parts for each file in name order, then End. Not thread-safe.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "replica/backup/backup_format.h"

namespace firn {

class BackupWriter {
 public:
  std::string Head(const BackupHead& head);
  std::string File(std::string_view name, std::uint64_t size);
  // 1 to kBackupPartBytesMax bytes of the current file.
  std::string Part(std::string_view bytes);
  std::string End();

 private:
  std::string Block(BackupBlock kind, std::string_view payload);

  std::uint32_t checksum_ = 0;  // The previous piece's checksum.
  std::uint64_t written_ = 0;
};

}  // namespace firn
