// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <chrono>
#include <string>

#include "archive/s3/profile.h"
#include "firn/result.h"

namespace firn::s3 {

// Runs `command` in /bin/sh and returns its standard output, of at most 64 KiB. Fails with kIo if
// it fails, and kills it after `timeout`. Its error output is discarded, and errors do not quote
// the command, because both may hold secrets.
Result<std::string> CommandOutput(const std::string& command, const Environment& environment,
                                  std::chrono::milliseconds timeout);

}  // namespace firn::s3
