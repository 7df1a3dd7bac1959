// SPDX-License-Identifier: Apache-2.0
#include "cli/node/reply.h"

#include <string>

#include "base/text/hex.h"
#include "base/utf8.h"

namespace firn::node {

namespace {

// The protocol differs from dump() in two details: DEL is not escaped, and invalid UTF-8 is
// no exception.
bool AppendString(std::string& out, std::string_view text) {
  const auto append_escaped = [&out](std::string_view run) {
    if (!run.empty()) {
      const std::string quoted = Reply(run).dump(-1, ' ', /*ensure_ascii=*/true);
      out.append(quoted, 1, quoted.size() - 2);
    }
  };
  out += '"';
  // Most strings need no escaping, and copying is much cheaper than dump().
  std::size_t start = 0;
  for (const char c : text) {
    if (c < ' ' || c > '~' || c == '"' || c == '\\') {
      break;
    }
    ++start;
  }
  out += text.substr(0, start);
  bool is_exact = true;
  for (std::size_t at = start; at < text.size();) {
    if (const auto point = TakeCodePoint(text, at); !point || *point == 0x7F) {
      append_escaped(text.substr(start, at - 1 - start));
      out += point ? "\x7F" : R"(\\x)" + text::Hex(text.substr(at - 1, 1));
      is_exact = is_exact && point.has_value();
      start = at;
    }
  }
  append_escaped(text.substr(start));
  out += '"';
  return is_exact;
}

}  // namespace

bool AppendJson(std::string& out, const Reply& value) {
  bool is_exact = true;
  if (value.is_string()) {
    is_exact = AppendString(out, value.get_ref<const std::string&>());
  } else if (value.is_binary()) {
    out.append(reinterpret_cast<const char*>(value.get_binary().data()), value.get_binary().size());
  } else if (value.is_structured()) {
    out += value.is_object() ? '{' : '[';
    for (auto member = value.begin(); member != value.end(); ++member) {
      out += member == value.begin() ? "" : ", ";
      if (value.is_object()) {
        is_exact &= AppendString(out, member.key());
        out += ": ";
      }
      is_exact &= AppendJson(out, *member);
    }
    out += value.is_object() ? '}' : ']';
  } else {
    out += value.dump();
  }
  return is_exact;
}

}  // namespace firn::node
