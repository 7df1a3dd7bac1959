// SPDX-License-Identifier: Apache-2.0
//
// The machine's own files. One instance serves the whole process; it holds no state but the list of
// readable files whose descriptors may be given up (posix_readable_file.h). Thread-safe.
#pragma once

#include <memory>
#include <string>

#include "env/file_system.h"

namespace firn {

// --- Posix file system.

std::shared_ptr<FileSystem> PosixFileSystem();

// --- Boot id.
//
// Which run of the machine this is: what the kernel had in memory is there as long as it is the
// same (random(4), /proc/sys/kernel/random/boot_id).

// The same until the machine starts again, and never twice. Empty when the system does not say.
std::string BootId();

}  // namespace firn
