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

void AddBytes(Json& json, const std::string& name, std::string_view bytes, Notation notation) {
  if (notation != Notation::kLiteral) {
    json[name] = Write(notation, bytes);
  } else if (IsUtf8(bytes)) {
    json[name] = bytes;
  } else {
    json[name + kBase64Suffix] = Write(Notation::kBase64, bytes);
  }
}

Result<std::string> TakeBytes(const Json& json, const std::string& name, Notation notation) {
  if (const auto text = json.find(name); text != json.end() && text->is_string()) {
    return Read(notation, text->get_ref<const std::string&>());
  }
  if (const auto text = json.find(name + kBase64Suffix); text != json.end() && text->is_string()) {
    return Read(Notation::kBase64, text->get_ref<const std::string&>());
  }
  return Error{ErrorCode::kInvalidArgument, "missing string field \"" + name + "\""};
}

}  // namespace firn::cli
