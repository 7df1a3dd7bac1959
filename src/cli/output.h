// SPDX-License-Identifier: Apache-2.0
//
// Rows in columns for people: each column as wide as its widest cell, two blanks between, numbers
// to the right. The first row is the heading.
#pragma once

#include <unistd.h>
#include <nlohmann/json.hpp>

#include <cstdint>
#include <cstdio>
#include <string>
#include <string_view>
#include <vector>

#include "cli/notation.h"

namespace firn::cli {

// --- Text table.

using TextRow = std::vector<std::string>;

// All rows have as many cells as the first.
std::string TextTable(const std::vector<TextRow>& rows);

// "1.5 MiB"
std::string Bytes(unsigned long long bytes);

// --- Json text.
//
// One JSON value as one line, fields in the order in which they were given. Keys and values of the
// store are strings of their own text; bytes that are not UTF-8 have no such string, and stand in
// base64 under the field's name with "_base64" behind it. Where a notation was asked for, all are
// strings in that notation.

using Json = nlohmann::ordered_json;

inline std::string JsonLine(const Json& json) {
  return json.dump(-1, ' ', false, Json::error_handler_t::replace) + "\n";
}

// Adds the field.
void AddBytes(Json& json, const std::string& name, std::string_view bytes, Notation notation);

// The bytes of the field, as AddBytes wrote them. kInvalidArgument.
Result<std::string> TakeBytes(const Json& json, const std::string& name, Notation notation);

// --- Progress line.
//
// How far a long copy is, on standard error: one line that changes on a terminal; elsewhere, if it
// is asked for, a line for each tenth.

class ProgressLine {
 public:
  ProgressLine(std::FILE* err, bool is_asked_for)
      : err_(err), is_terminal_(::isatty(::fileno(err)) == 1), is_asked_for_(is_asked_for) {}

  void Show(std::uint64_t done, std::uint64_t all) {
    if (done < next_ || !(is_terminal_ || is_asked_for_)) {
      return;
    }
    next_ = done + all / (is_terminal_ ? kStepsOfTerminal : kSteps) + 1;
    has_shown_ = true;
    std::fprintf(err_, is_terminal_ ? "\r%s of %s \033[K" : "%s of %s\n", Bytes(done).c_str(),
                 Bytes(all).c_str());
    std::fflush(err_);
  }
  // Makes room for what is said next.
  void End() {
    if (is_terminal_ && has_shown_) {
      std::fputs("\r\033[K", err_);
    }
    has_shown_ = false;
  }

 private:
  static constexpr std::uint64_t kStepsOfTerminal = 200;
  static constexpr std::uint64_t kSteps = 10;

  std::FILE* const err_;
  const bool is_terminal_;
  const bool is_asked_for_;
  std::uint64_t next_ = 0;
  bool has_shown_ = false;
};

}  // namespace firn::cli
