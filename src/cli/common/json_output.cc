// SPDX-License-Identifier: Apache-2.0
#include "cli/common/json_output.h"

#include <cstddef>

#include "base/utf8.h"

namespace firn::cli {

namespace {

constexpr const char* kBase64Suffix = "_base64";

bool IsUtf8(std::string_view bytes) {
  for (std::size_t at = 0; at < bytes.size();) {
    if (!TakeCodePoint(bytes, at)) {
      return false;
    }
  }
  return true;
}

}  // namespace

std::string JsonLine(const JsonObject& json) { return json.Text() + "\n"; }

void AddBytes(JsonObject& json, const std::string& name, std::string_view bytes,
              Notation notation) {
  if (notation != Notation::kLiteral) {
    json.Add(name, Write(notation, bytes));
  } else if (IsUtf8(bytes)) {
    json.Add(name, bytes);
  } else {
    json.Add(name + kBase64Suffix, Write(Notation::kBase64, bytes));
  }
}

Result<std::string> TakeBytes(const JsonView& json, const std::string& name, Notation notation) {
  if (const JsonView text = json[name.c_str()]; text.IsString()) {
    return Read(notation, text.String());
  }
  if (const JsonView text = json[(name + kBase64Suffix).c_str()]; text.IsString()) {
    return Read(Notation::kBase64, text.String());
  }
  return Error{ErrorCode::kInvalidArgument, "missing string field \"" + name + "\""};
}

}  // namespace firn::cli
