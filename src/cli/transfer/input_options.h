// SPDX-License-Identifier: Apache-2.0
//
// How `firn load` reads its files, and what becomes of a row that it cannot load.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/transfer/file_format.h"
#include "cli/transfer/record.h"
#include "cli/transfer/table_row.h"

namespace firn::transfer {

struct BadRow {
  Origin origin;
  std::string_view cause;
  std::string_view text;  // As the file has it, without the line end.
};

struct InputOptions {
  // Unless the options make a key, the file is a dump: each row has a key and a value.
  bool is_dump() const { return !has_row_keys() && !numbers_rows; }
  // Whether a part of each key comes from its row.
  bool has_row_keys() const { return !key_fields.empty() || reads_members; }

  // Whether the flags name a column, by which the load recognizes the header.
  bool names_column() const { return is_dump() || !key_fields.empty() || value_field; }
  // These are the flags for the padded tables of SQL shells, and for R's write.table.
  bool reads_padded_table() const { return trims && has_quotes == false; }
  bool reads_r_table() const { return escapes == Escapes::kQuotes; }

  // Sets a row aside if its error is kInvalidArgument. Otherwise returns the error with its origin.
  Result<void> RejectRow(const Origin& origin, const Error& error, std::string_view text) const {
    if (error.code != ErrorCode::kInvalidArgument) {
      return error;
    }
    return set_aside ? set_aside({origin, error.context, text})
                     : BadInput(origin.Describe() + ": " + error.context);
  }

  std::optional<FileFormat> format{};  // If unset, the content decides.
  std::string encoding{};
  std::uint64_t skipped_lines = 0;
  bool is_stream = false;  // It ends early if its writer fails.

  std::vector<std::string> key_fields{};
  bool numbers_rows = false;  // A RowNumberer completes the keys.
  std::uint64_t first_number = 1;
  std::string key_prefix{};
  std::string key_separator = ":";
  std::optional<std::string> value_field{};  // If unset, the value is the row as a JSON object.

  // For JSON.
  std::optional<std::string> array_field{};  // Holds the rows.
  bool is_json_lines = false;                // By --format or the file's name.
  bool transposes = false;                   // The file holds columns instead of rows.
  bool reads_members = false;                // Each member is a row, whose name is the default key.

  // For CSV and TSV.
  std::optional<char> separator{};     // If unset, the header decides.
  std::vector<std::string> columns{};  // For a file without a header.
  std::uint64_t header_rows = 0;       // 0 is one row, which a name must confirm.
  std::optional<bool> has_quotes{};    // If unset, it has, unless a DialectCheck has doubts.
  std::optional<Escapes> escapes{};    // If unset, it has none, likewise.
  std::optional<bool> has_guards{};    // If unset, only a dump has, likewise.
  std::optional<std::string> null_text{};
  std::optional<std::string> comment{};  // Begins comment lines. If empty, there are none.
  bool trims = false;
  bool pads_rows = false;
  bool may_lack_last_line_end = false;  // Even where that suggests a truncated file.

  // For the window of zstd, and for transposing.
  std::size_t memory_bytes = std::size_t{64} << 20;
  std::string temp_directory = ".";

  // Receives what the user should know about a result that is right. An error ends the reading.
  std::function<Result<void>(const std::string& text)> warn = [](const std::string& /*text*/) {
    return Result<void>();
  };
  // If unset, a bad row ends the reading.
  std::function<Result<void>(const BadRow& row)> set_aside{};
};

// UTF-16 without a byte order mark may be valid UTF-8 too, with a NUL beside each separator.
inline Result<void> RejectNul(std::string_view text, const InputOptions& options) {
  if (options.encoding.empty() && text.contains('\0')) {
    return BadInput(
        "the text has a NUL byte: name its encoding, such as --encoding utf-16le, or --encoding "
        "utf-8 if the byte is data");
  }
  return {};
}

// What the unnamed row labels of a data frame are called. These are the names that pandas uses.
inline const char* IndexName(bool has_column_called_index) {
  return has_column_called_index ? "level_0" : "index";
}

}  // namespace firn::transfer
