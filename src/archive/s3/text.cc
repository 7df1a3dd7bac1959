// SPDX-License-Identifier: Apache-2.0
#include "archive/s3/text.h"

#include <algorithm>
#include <charconv>
#include <ctime>

#include "base/printable.h"

namespace firn::s3 {

std::string ValueOf(const StringMap& map, std::string_view name) {
  const auto found = map.find(name);
  return found == map.end() ? std::string() : found->second;
}

std::string FirstNonEmpty(std::initializer_list<std::string> values) {
  const auto* found = std::ranges::find_if_not(values, &std::string::empty);
  return found == values.end() ? std::string() : *found;
}

std::string_view Trimmed(std::string_view text) {
  constexpr std::string_view kSpace = " \t\r\n";
  text.remove_prefix(std::min(text.find_first_not_of(kSpace), text.size()));
  return text.substr(0, text.find_last_not_of(kSpace) + 1);
}

std::string LowerCase(std::string_view text) {
  std::string lower(text);
  for (char& c : lower) {
    c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  }
  return lower;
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

std::string PercentEncoded(std::string_view text, std::string_view kept) {
  constexpr std::string_view kDigits = "0123456789ABCDEF";
  std::string encoded;
  for (const char& c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (IsWord({&c, 1}, "-_.~") || kept.find(c) != kept.npos) {
      encoded += c;
    } else {
      encoded += {'%', kDigits[byte >> 4], kDigits[byte & 15]};
    }
  }
  return encoded;
}

std::optional<std::string> PercentDecoded(std::string_view text) {
  std::string decoded;
  for (std::size_t at = 0; at < text.size(); ++at) {
    auto byte = static_cast<unsigned char>(text[at]);
    if (byte == '%') {
      const char* digits = text.data() + at + 1;
      if (text.size() - at < 3 || std::from_chars(digits, digits + 2, byte, 16).ptr != digits + 2) {
        return std::nullopt;
      }
      at += 2;
    }
    decoded += static_cast<char>(byte);
  }
  return decoded;
}

std::string CanonicalQuery(const StringMap& parameters) {
  std::string query;
  for (const auto& [name, value] : parameters) {
    query.append(query.empty() ? "" : "&").append(name).append("=").append(PercentEncoded(value));
  }
  return query;
}

std::optional<std::chrono::seconds> ParseTimestamp(std::string_view text) {
  const std::string terminated(text);
  std::tm fields{};
  const char* end = ::strptime(terminated.c_str(), "%Y-%m-%dT%H:%M:%S", &fields);
  if (end == nullptr) {
    return std::nullopt;
  }
  std::string_view zone = end;
  if (zone.starts_with('.')) {
    zone.remove_prefix(std::min(zone.find_first_not_of(".0123456789"), zone.size()));
  }
  const std::chrono::seconds local(::timegm(&fields));
  if (zone == "Z") {
    return local;
  }
  if (zone.size() < 5 || zone.size() > 6 || (zone[0] != '+' && zone[0] != '-')) {
    return std::nullopt;
  }
  const auto hours = ParseNumber(zone.substr(1, 2));
  const auto minutes = ParseNumber(zone.substr(zone.size() - 2));
  if (!hours || !minutes) {
    return std::nullopt;
  }
  const std::chrono::minutes offset(*hours * 60 + *minutes);
  return zone[0] == '+' ? local - offset : local + offset;
}

std::string Redacted(std::string text, std::initializer_list<std::string_view> secrets) {
  constexpr std::string_view kMark = "[redacted]";
  constexpr std::size_t kLengthMax = 300;
  for (const std::string_view secret : secrets) {
    for (const std::string& form : {std::string(secret), PercentEncoded(secret)}) {
      for (std::size_t at = 0; !form.empty() && (at = text.find(form, at)) < kLengthMax;
           at += kMark.size()) {
        text.replace(at, form.size(), kMark);
      }
    }
  }
  return Printable(text, kLengthMax);
}

}  // namespace firn::s3
