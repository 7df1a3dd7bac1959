// SPDX-License-Identifier: Apache-2.0
#include "cli/output.h"

#include <algorithm>
#include <cstddef>
#include <cstdio>
#include <iterator>

#include "base/utf8.h"

namespace firn::cli {

// --- Text table.

namespace {

// Counts UTF-8 code points by skipping continuation bytes.
std::size_t Width(const std::string& text) {
  return static_cast<std::size_t>(std::count_if(text.begin(), text.end(), [](char c) {
    return (static_cast<unsigned char>(c) & 0xC0) != 0x80;
  }));
}

// An empty cell counts as numeric.
bool IsNumber(const std::string& text) {
  return text.find_first_not_of("0123456789.") == std::string::npos;
}

struct Column {
  std::size_t width = 0;
  bool is_numeric = true;
};

}  // namespace

std::string TextTable(const std::vector<TextRow>& rows) {
  std::vector<Column> columns(rows.empty() ? 0 : rows.front().size());
  for (std::size_t row = 0; row < rows.size(); ++row) {
    for (std::size_t i = 0; i < columns.size(); ++i) {
      columns[i].width = std::max(columns[i].width, Width(rows[row][i]));
      columns[i].is_numeric &= row == 0 || IsNumber(rows[row][i]);
    }
  }
  std::string text;
  for (const TextRow& row : rows) {
    std::string line;
    for (std::size_t i = 0; i < columns.size(); ++i) {
      const std::string gap(columns[i].width - Width(row[i]), ' ');
      line += columns[i].is_numeric ? gap + row[i] : row[i] + gap;
      line += "  ";
    }
    line.erase(line.find_last_not_of(' ') + 1);
    text += line + "\n";
  }
  return text;
}

std::string Bytes(unsigned long long bytes) {
  constexpr const char* kUnits[] = {"B", "KiB", "MiB", "GiB", "TiB"};
  auto amount = static_cast<double>(bytes);
  std::size_t unit = 0;
  while (amount >= 1024 && unit + 1 < std::size(kUnits)) {
    amount /= 1024;
    ++unit;
  }
  char text[32];
  std::snprintf(text, sizeof text, unit == 0 ? "%.0f %s" : "%.1f %s", amount, kUnits[unit]);
  return text;
}

// --- JSON.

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
