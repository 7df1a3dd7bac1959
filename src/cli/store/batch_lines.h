// SPDX-License-Identifier: Apache-2.0
//
// `firn scan` writes KEY, tab, VALUE, which `firn batch` reads back byte for byte. People write
// "put KEY VALUE" and "del KEY". An input uses only one of the two formats, and its first
// unambiguous line decides which. This distinguishes a key that starts with # from a comment, and a
// misspelled "del" from a key.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "cli/common/input.h"
#include "cli/common/notation.h"
#include "firn/result.h"
#include "firn/v1/kv.pb.h"

namespace firn::cli {

struct LineFormat {
  Notation notation = Notation::kLiteral;
  bool is_json = false;
  bool keeps_backslashes = false;  // Reads literal text without decoding escapes.
  bool allows_empty = false;       // "put KEY" stores an empty value.
  bool may_lack_last_line_end = false;
};

// Includes the newline.
std::string EntryLine(const LineFormat& format, const v1::KeyValue& entry);

struct BatchLine {
  std::string key{};
  std::string value{};
  bool is_delete = false;
  std::size_t line = 0;
};

struct BatchInput {
  std::vector<BatchLine> operations{};
  bool is_scan_output = false;  // The lines are in the format of `firn scan`.
};

// Reads all lines. kInvalidArgument names the first one that is malformed or ambiguous.
Result<BatchInput> ReadBatchLines(InputLines& lines, const LineFormat& format);

}  // namespace firn::cli
