// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <chrono>
#include <string>

#include "archive/s3/profile.h"
#include "firn/result.h"

namespace firn::s3 {

// Runs `command` in /bin/sh and returns its standard output, of at most 64 KiB. Fails with kIo if
// it fails, and kills it after `timeout`. The error of a failed command ends with the last line of
// its error output, without the parts that look like secrets. Errors never quote the command.
Result<std::string> CommandOutput(const std::string& command, const Environment& environment,
                                  std::chrono::milliseconds timeout);

}  // namespace firn::s3
