// SPDX-License-Identifier: Apache-2.0
//
// The formats of `firn load` and `firn dump`, and how to read a file in them.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace firn::transfer {

enum class FileFormat : std::uint8_t { kJsonLines, kCsv, kTsv };

// For a value of --format, or an extension without its dot.
std::optional<FileFormat> FormatNamed(std::string_view name);
// In lower case and without the dot. Empty if there is none.
std::string ExtensionOf(std::string_view path);
// Ignores .gz and .zst.
std::optional<FileFormat> FormatOfPath(std::string_view path);

struct InputOptions {
  // Without key fields, the file is a dump: each row has a key and a value.
  bool is_dump() const { return key_fields.empty(); }

  std::optional<FileFormat> format{};  // If unset, the content decides.
  std::string encoding{};
  std::uint64_t skipped_lines = 0;

  std::vector<std::string> key_fields{};
  std::string key_prefix{};
  std::string key_separator = ":";
  std::optional<std::string> value_field{};  // If unset, the value is the row as a JSON object.

  // For CSV and TSV.
  std::optional<char> separator{};     // If unset, the header decides.
  std::vector<std::string> columns{};  // For a file without a header.
  bool has_quotes = true;
  bool trims = false;

  // Receives what the user should know, but is no error.
  std::function<void(const std::string& note)> note = [](const std::string& /*note*/) {};
};

}  // namespace firn::transfer
