// SPDX-License-Identifier: Apache-2.0
//
// The variables that Kubernetes sets in every container for each Service: for one called firn-a,
// with port 7101, FIRN_A_SERVICE_HOST, FIRN_A_SERVICE_PORT and the same with the name of a port
// behind it, FIRN_A_PORT=tcp://10.0.0.1:7101, and FIRN_A_PORT_7101_TCP with _PROTO, _PORT and
// _ADDR. Pure.
#pragma once

#include <algorithm>
#include <initializer_list>
#include <string_view>
#include <vector>

namespace firn::server {
namespace service_link {

using Words = std::vector<std::string_view>;

inline Words WordsOf(std::string_view variable) {
  Words words;
  for (std::size_t end = 0; end != std::string_view::npos; variable.remove_prefix(end + 1)) {
    end = variable.find('_');
    words.push_back(variable.substr(0, end));
    if (end == std::string_view::npos) {
      break;
    }
  }
  return words;
}

inline bool IsNumber(std::string_view word) {
  return !word.empty() && std::ranges::all_of(word, [](char c) { return c >= '0' && c <= '9'; });
}

inline bool IsOneOf(std::string_view word, std::initializer_list<std::string_view> known) {
  return std::ranges::find(known, word) != known.end();
}

// PORT_7101_TCP and what may follow it.
inline bool IsPortOf(const Words& words, std::size_t at) {
  const std::size_t rest = words.size() - at;
  return rest >= 3 && rest <= 4 && words[at] == "PORT" && IsNumber(words[at + 1]) &&
         IsOneOf(words[at + 2], {"TCP", "UDP", "SCTP"}) &&
         (rest == 3 || IsOneOf(words[at + 3], {"PROTO", "PORT", "ADDR"}));
}

}  // namespace service_link

// Whether the variable has such a name.
inline bool IsServiceLink(std::string_view variable) {
  const service_link::Words words = service_link::WordsOf(variable);
  for (std::size_t i = 1; i < words.size(); ++i) {
    const std::string_view next = i + 1 < words.size() ? words[i + 1] : "";
    const bool is_of_service =
        words[i] == "SERVICE" && (next == "PORT" || (next == "HOST" && i + 2 == words.size()));
    if (is_of_service || service_link::IsPortOf(words, i)) {
      return true;
    }
  }
  return words.back() == "PORT";
}

// Whether the text is what Kubernetes would set it to; else a person may have meant something by
// it.
inline bool IsValueOfServiceLink(std::string_view variable, std::string_view text) {
  const bool is_place = variable.ends_with("_PORT") && !variable.ends_with("_SERVICE_PORT") &&
                        variable.find("_PORT_") == std::string_view::npos;
  return !is_place || text.find("://") != std::string_view::npos;
}

}  // namespace firn::server
