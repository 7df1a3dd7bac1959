// SPDX-License-Identifier: Apache-2.0
#include "archive/s3/text.h"

#include <algorithm>
#include <charconv>

#include "base/printable.h"
#include "base/text/percent.h"

namespace firn::s3 {

std::string ValueOf(const StringMap& map, std::string_view name) {
  const auto found = map.find(name);
  return found == map.end() ? std::string() : found->second;
}

std::string FirstNonEmpty(std::initializer_list<std::string> values) {
  const auto* found = std::ranges::find_if_not(values, &std::string::empty);
  return found == values.end() ? std::string() : *found;
}

bool IsWord(std::string_view text, std::string_view others) {
  return !text.empty() && std::ranges::all_of(text, [others](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           others.find(c) != others.npos;
  });
}

std::optional<std::uint64_t> ParseNumber(std::string_view text) {
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return error == std::errc() && end == text.data() + text.size() ? std::optional(number)
                                                                  : std::nullopt;
}

std::string CanonicalQuery(const StringMap& parameters) {
  std::string query;
  for (const auto& [name, value] : parameters) {
    query.append(query.empty() ? "" : "&")
        .append(name)
        .append("=")
        .append(text::PercentEncodeUrl(value));
  }
  return query;
}

std::string Redacted(std::string text, std::initializer_list<std::string_view> secrets) {
  constexpr std::string_view kMark = "[redacted]";
  constexpr std::size_t kLengthMax = 300;
  for (const std::string_view secret : secrets) {
    for (const std::string& form : {std::string(secret), text::PercentEncodeUrl(secret)}) {
      for (std::size_t at = 0; !form.empty() && (at = text.find(form, at)) < kLengthMax;
           at += kMark.size()) {
        text.replace(at, form.size(), kMark);
      }
    }
  }
  return Printable(text, kLengthMax);
}

}  // namespace firn::s3
