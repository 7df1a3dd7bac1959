// SPDX-License-Identifier: Apache-2.0
// Tells an interrupted write from damage by the shape of the record at which a log ends. Segments
// read as zeros until they are written, so an interruption leaves zeros, and only in certain
// places.
#pragma once

#include <string>

#include "env/file_system.h"
#include "firn/result.h"
#include "wal/log_position.h"

namespace firn {

// Neither holds for a flipped bit.
struct TailShape {
  // As after a crash of the process: the record is unfinished, and nothing follows it.
  bool is_cut_short = false;
  // As after a power loss: a whole sector of the record is unwritten.
  bool lacks_sector = false;
};

// `place` is that of the first record that replay has rejected.
Result<TailShape> ReadTailShape(FileSystem& files, const std::string& directory,
                                const LogPlace& place);

}  // namespace firn
