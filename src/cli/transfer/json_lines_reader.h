// SPDX-License-Identifier: Apache-2.0
//
// Reads JSON Lines: any objects, or those that DumpWriter writes.
#pragma once

#include "cli/transfer/file_format.h"
#include "cli/transfer/record.h"
#include "cli/transfer/text_input.h"

namespace firn::transfer {

Result<void> ReadJsonLines(TextInput& input, const InputOptions& options, RecordSink& sink);

}  // namespace firn::transfer
