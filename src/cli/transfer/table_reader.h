// SPDX-License-Identifier: Apache-2.0
//
// Reads CSV and TSV. Cells are text, and are never converted to numbers or dates.
#pragma once

#include <string_view>

#include "cli/transfer/input_options.h"
#include "cli/transfer/record.h"
#include "cli/transfer/text_input.h"

namespace firn::transfer {

// `skipped_line` is the last one that --skip has consumed, if any.
Result<void> ReadTable(TextInput& input, std::string_view skipped_line, const InputOptions& options,
                       RecordSink& sink);

}  // namespace firn::transfer
