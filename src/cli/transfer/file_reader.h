// SPDX-License-Identifier: Apache-2.0
//
// Reads a file of any format into a sink. A malformed file, or a record that the sink rejects, is
// kInvalidArgument with the file's name, the line and the cause, unless the options set the row
// aside.
#pragma once

#include <string>

#include "cli/transfer/byte_source.h"
#include "cli/transfer/input_options.h"
#include "cli/transfer/record.h"

namespace firn::transfer {

Result<void> ReadRecords(const std::string& name, ByteSource source, const InputOptions& options,
                         RecordSink& sink);

}  // namespace firn::transfer
