// SPDX-License-Identifier: Apache-2.0
//
// `firn archive rotate-key` changes the key of an archive or a backup.
#pragma once

#include "cli/common/command_line.h"

namespace firn::cli {

void AddRotateKeyCommand(const Command& archive);

}  // namespace firn::cli
