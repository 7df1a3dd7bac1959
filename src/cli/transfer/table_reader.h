// SPDX-License-Identifier: Apache-2.0
//
// Reads CSV and TSV. Cells are text, and are never converted to numbers or dates.
#pragma once

#include "cli/transfer/input_options.h"
#include "cli/transfer/record.h"
#include "cli/transfer/text_input.h"

namespace firn::transfer {

Result<void> ReadTable(TextInput& input, const InputOptions& options, RecordSink& sink);

}  // namespace firn::transfer
