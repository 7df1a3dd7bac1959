// SPDX-License-Identifier: Apache-2.0
//
// Finds the rows of a JSON file: one object a line, a sequence of objects, the elements of
// arrays, or the members of objects. Holds one row at a time.
#pragma once

#include "cli/transfer/input_options.h"
#include "cli/transfer/record.h"
#include "cli/transfer/text_input.h"

namespace firn::transfer {

Result<void> ReadJson(TextInput& input, const InputOptions& options, RecordSink& sink);

}  // namespace firn::transfer
