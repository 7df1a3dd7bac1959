// SPDX-License-Identifier: Apache-2.0
//
// A sample for each dense form. With kDense it has pages, values that have returned to them from a
// blob file, and a blob file of LZ4HC. With kZstd its table and its blob file have dictionaries.
#pragma once

#include <firn/database.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>

#include "compat/sample_of_kinds.h"

namespace firn::compat {

inline std::string Report(std::uint64_t number, std::size_t bytes) {
  static constexpr std::array kLines = {
      "the glacier advanced through the night\n", "fresh snow covers the upper basin\n",
      "a crevasse opened below the ridge\n", "meltwater drains into the lake\n",
      "the station reports a steady wind\n"};
  std::string text = "report " + std::to_string(number) + "\n";
  while (text.size() < bytes) {
    number = number * 6'364'136'223'846'793'005U + 1;
    text += kLines.at((number >> 40) % kLines.size());
  }
  return text;
}

inline Entries SampleOfDense() {
  Entries entries = {{"empty", ""}};
  for (std::uint64_t number = 0; number < 1'200; ++number) {
    const std::size_t bytes = number % 40 == 0 ? 20'000 : number % 100 == 1 ? 7'000 : 500;
    entries["report/" + std::to_string(10'000 + number)] = Report(number, bytes);
  }
  return entries;
}

inline void WriteDense(const std::string& directory, Compression compression,
                       const Entries& entries = SampleOfDense()) {
  Database database = Database::Open(directory, {.error_if_exists = true,
                                                 .compression = compression,
                                                 .auto_compaction = false})
                          .value();
  for (const auto& [key, value] : entries) {
    (key.ends_with('7') ? database.Put(key, value, {.expire_after = kCentury})
                        : database.Put(key, value))
        .value();
  }
  database.CompactRange().value();
  database.Close().value();
}

}  // namespace firn::compat
