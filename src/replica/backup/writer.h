// SPDX-License-Identifier: Apache-2.0
//
// Makes the bytes of a backup, piece by piece. Each piece is chained to those before it by its
// checksum, so the order of the calls is the order of the bytes: the head, then for each file, in
// the order of their names, its name and its parts, then the end. Not thread-safe.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "replica/backup/format.h"

namespace firn {

class BackupWriter {
 public:
  std::string Head(const BackupHead& head);
  std::string File(std::string_view name, std::uint64_t size);
  // 1 to kBackupPartBytesMax bytes of the file that was named last.
  std::string Part(std::string_view bytes);
  std::string End();

 private:
  std::string Block(BackupBlock kind, std::string_view payload);

  std::uint32_t checksum_ = 0;  // Of the last piece.
  std::uint64_t written_ = 0;
};

}  // namespace firn
