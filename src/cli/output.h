// SPDX-License-Identifier: Apache-2.0
//
// Output formatting for the CLI: text tables, JSON lines and a progress indicator.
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

// Aligns rows in columns two spaces apart, with numbers right-aligned. The first row is the header,
// and all rows must have the same number of cells.
std::string TextTable(const std::vector<TextRow>& rows);

// "1.5 MiB"
std::string Bytes(unsigned long long bytes);

// --- JSON.
//
// Each value is printed on one line, with fields in insertion order. UTF-8 keys and values become
// plain strings. Others are base64-encoded, and the field name gets the suffix "_base64". An
// explicitly selected notation applies to all keys and values.

using Json = nlohmann::ordered_json;

inline std::string JsonLine(const Json& json) {
  return json.dump(-1, ' ', false, Json::error_handler_t::replace) + "\n";
}

void AddBytes(Json& json, const std::string& name, std::string_view bytes, Notation notation);

// Decodes a field written by AddBytes, or returns kInvalidArgument.
Result<std::string> TakeBytes(const Json& json, const std::string& name, Notation notation);

// --- Progress line.
//
// Shows the progress of a long copy on standard error. On a terminal it updates one line. Otherwise
// it prints a line every 10%, if requested.

class ProgressLine {
 public:
  ProgressLine(std::FILE* err, bool is_forced)
      : err_(err), is_terminal_(::isatty(::fileno(err)) == 1), is_forced_(is_forced) {}

  void Show(std::uint64_t done, std::uint64_t all) {
    if (done < next_ || !(is_terminal_ || is_forced_)) {
      return;
    }
    next_ = done + all / (is_terminal_ ? kTerminalSteps : kSteps) + 1;
    std::fprintf(err_, is_terminal_ ? "\r%s of %s \033[K" : "%s of %s\n", Bytes(done).c_str(),
                 Bytes(all).c_str());
    std::fflush(err_);
  }
  // Clears the line for subsequent output.
  ~ProgressLine() {
    if (is_terminal_ && next_ > 0) {
      std::fputs("\r\033[K", err_);
    }
  }

 private:
  static constexpr std::uint64_t kTerminalSteps = 200;
  static constexpr std::uint64_t kSteps = 10;

  std::FILE* const err_;
  const bool is_terminal_;
  const bool is_forced_;
  std::uint64_t next_ = 0;
};

}  // namespace firn::cli
