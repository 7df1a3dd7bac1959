// SPDX-License-Identifier: Apache-2.0
//
// Reports the error of a local command, with advice that fits the command.
#pragma once

#include <string>

#include "firn/result.h"

namespace firn::cli {

// What to do about an error of `command`, such as "etcd import".
std::string AdviceFor(const std::string& command, const Error& error);

// Prints the error and a suggested fix to standard error. Returns kFailed.
int Fail(const std::string& what, const Error& error);

}  // namespace firn::cli
