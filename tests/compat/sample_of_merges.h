// SPDX-License-Identifier: Apache-2.0
//
// A third sample: operands with times, operands that an associative operator has combined, and a
// retention for changes. Each key has its base in one table, and operands in another and in the
// log.
#pragma once

#include <firn/database.h>

#include <string>

#include "compat/sample_of_kinds.h"

namespace firn::compat {

inline Entries SampleOfMerges() {
  return {{"hits", "207"}, {"list", "base" + std::string(200, '+')}};
}

inline Database OpenWithMerges(const std::string& directory) {
  const auto join = [](std::string_view, std::optional<std::string_view> value,
                       std::string_view operand) {
    return std::string(value.value_or("")).append(operand);
  };
  Options options{.memtable_bytes = std::size_t{1} << 20, .auto_compaction = false};
  options.keep_changes_for = std::chrono::hours(1);
  return Database::Open(directory, options, MergeOperators{{"", {join, true}}}).value();
}

inline void WriteMerges(Database database) {
  database.Put("hits", "7", {.expire_after = kCentury}).value();
  database.Put("list", "base").value();
  for (int i = 0; i < 200; ++i) {
    if (i % 100 == 0) {
      database.Flush().value();
    }
    database.Add("hits", 1).value();
    database.Merge("list", "+").value();
  }
  database.Close().value();
}

}  // namespace firn::compat
