// SPDX-License-Identifier: Apache-2.0
//
// The encoding of RESP, the protocol of Valkey and of the floor.
#pragma once

#include <charconv>
#include <optional>
#include <string>
#include <string_view>

namespace firn::bench::resp {

inline constexpr char kArray = '*';
inline constexpr char kString = '$';
inline constexpr char kInteger = ':';
inline constexpr char kError = '-';

// The elements of an array follow it as items of their own.
struct Item {
  char type;
  std::string_view text;
};

inline std::size_t ParseNumber(std::string_view text) {
  std::size_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

inline void AppendHeader(std::string& out, char type, std::size_t size) {
  char text[24] = {type};
  char* end = std::to_chars(text + 1, text + sizeof text - 2, size).ptr;
  *end++ = '\r';
  *end++ = '\n';
  out.append(text, static_cast<std::size_t>(end - text));
}

inline void AppendString(std::string& out, std::string_view bytes) {
  AppendHeader(out, kString, bytes.size());
  out.append(bytes).append("\r\n");
}

// Consumes nothing if the item is incomplete. A null string has the text "-1".
inline std::optional<Item> TakeItem(std::string_view& bytes) {
  const std::size_t newline = bytes.find('\n');
  if (newline == std::string_view::npos) {
    return std::nullopt;
  }
  Item item{bytes[0], bytes.substr(1, newline - 2)};
  std::size_t end = newline + 1;
  if (item.type == kString && item.text != "-1") {
    const std::size_t size = ParseNumber(item.text);
    item.text = bytes.substr(end, size);
    end += size + 2;
  }
  if (end > bytes.size()) {
    return std::nullopt;
  }
  bytes.remove_prefix(end);
  return item;
}

}  // namespace firn::bench::resp
