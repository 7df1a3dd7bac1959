// SPDX-License-Identifier: Apache-2.0
//
// POSIX log segments. Space is preallocated with fallocate(2), so later writes need no new blocks.
// Data reaches the page cache through either one system call per commit or a memory mapping. This
// module decides which file systems are safe to map.
#pragma once

#include <memory>
#include <string>

#include "env/file_system.h"

namespace firn::posix {

Result<std::unique_ptr<LogFile>> CreateLogFile(const std::string& path, std::uint64_t capacity,
                                               WalAppend mode);
Result<std::unique_ptr<LogFile>> RecycleLogFile(const std::string& from, const std::string& path,
                                                std::uint64_t capacity, WalAppend mode);

}  // namespace firn::posix
