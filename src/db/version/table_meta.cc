// SPDX-License-Identifier: Apache-2.0
#include "db/version/table_meta.h"

#include <algorithm>
#include <charconv>
#include <utility>

namespace firn {

namespace {

std::string WithThreeDigits(std::uint64_t number) {
  constexpr std::size_t kDigitsMin = 3;
  std::string digits = std::to_string(number);
  return digits.insert(0, digits.size() < kDigitsMin ? kDigitsMin - digits.size() : 0, '0');
}

}  // namespace

std::string Describe(const TableName& name) {
  const std::string level = std::to_string(name.birth_level) + "_";
  const std::string number = WithThreeDigits(name.number.value);
  return name.is_blob_file()
             ? "B" + level + WithThreeDigits(name.blob.value) + "_" + number + ".blob"
             : "L" + level + number + ".sst";
}

// Accepts only names that Describe produces, so not "L0_0001.sst".
std::optional<TableName> ParseTableName(std::string_view file_name) {
  if (file_name.size() < 3 || file_name[1] < '0' || file_name[1] >= '0' + kLevelCount) {
    return std::nullopt;
  }
  TableName name{.birth_level = file_name[1] - '0', .number = {}};
  const char* const end = file_name.data() + file_name.size();
  const char* const rest = std::from_chars(file_name.data() + 3, end, name.number.value).ptr;
  if (file_name[0] == 'B' && rest != end) {
    name.blob = {name.number.value};
    std::from_chars(rest + 1, end, name.number.value);
  }
  return Describe(name) == file_name ? std::optional(name) : std::nullopt;
}

void KeyRange::Extend(const TableMeta& table) {
  if (!std::exchange(is_extended, true) && smallest.empty() && largest.empty()) {
    smallest = table.smallest_key();
    largest = table.largest_key();
    return;
  }
  smallest = std::min<std::string_view>(smallest, table.smallest_key());
  largest = std::max<std::string_view>(largest, table.largest_key());
}

TableInfo InfoOf(const TableMeta& table) {
  return {.name = Describe(table.name),
          .size_bytes = table.bytes(),
          .entries = table.properties.entry_count,
          .min_key = std::string(table.smallest_key()),
          .max_key = table.properties.largest_key};
}

}  // namespace firn
