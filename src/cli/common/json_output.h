// SPDX-License-Identifier: Apache-2.0
//
// The output of --json. Each value is printed on one line, with fields in insertion order. UTF-8
// keys and values become plain strings. Others are base64-encoded, and the field name gets the
// suffix "_base64". An explicitly selected notation applies to all keys and values.
#pragma once

#include <string>
#include <string_view>

#include "cli/common/notation.h"
#include "firn/result.h"
#include "json/json_value.h"
#include "json/json_view.h"

namespace firn::cli {

std::string JsonLine(const JsonObject& json);

void AddBytes(JsonObject& json, const std::string& name, std::string_view bytes, Notation notation);

// Decodes a field written by AddBytes, or returns kInvalidArgument.
Result<std::string> TakeBytes(const JsonView& json, const std::string& name, Notation notation);

}  // namespace firn::cli
