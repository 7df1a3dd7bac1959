// SPDX-License-Identifier: Apache-2.0
//
// For tests that walk the table of options.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <variant>

#include "base/check.h"
#include "db/option_field.h"
#include "db/option_table.h"
#include "db/option_values.h"

namespace firn {

// A value within the row's range that is not its default.
inline OptionValue ChangedValue(const OptionRow& row) {
  OptionValues defaults;
  const OptionField field = row.field(defaults);
  const OptionValue before = field.Get();
  const double max = row.range ? row.range->max : 77'000;
  switch (field.type()) {
    case OptionType::kBoolean: return before != OptionValue(true);
    case OptionType::kUnsigned:  // A larger memtable would not fit the server's memory.
      return static_cast<std::uint64_t>(row.name == "memtable_bytes" ? row.range->min : max);
    case OptionType::kSigned: return row.range ? row.range->min : -1;
    case OptionType::kReal: return max - 0.125;
    case OptionType::kDuration: return std::chrono::milliseconds(static_cast<std::int64_t>(max));
    case OptionType::kEnum:
      return std::string(field.enumerators()[before == OptionValue(std::uint64_t{0}) ? 1 : 0]);
    case OptionType::kString: break;
  }
  return std::string(static_cast<std::size_t>(max), '\0');
}

// The defaults, but for the ChangedValue of one row.
inline OptionValues WithChanged(const OptionRow& row) {
  OptionValues values;
  const OptionValue before = row.field(values).Get();
  FIRN_CHECK(row.field(values).Set(ChangedValue(row)) && row.field(values).Get() != before);
  return values;
}

// The names of the options that differ.
inline std::string Differences(OptionValues left, OptionValues right) {
  std::string names;
  for (const OptionRow& row : OptionTable()) {
    if (row.field(left).Get() != row.field(right).Get()) {
      names.append(names.empty() ? "" : " ").append(row.name);
    }
  }
  return names;
}

}  // namespace firn
