// SPDX-License-Identifier: Apache-2.0
//
// A fourth sample: separated values of one and of several chunks, with and without an expiry time,
// under an operand, and in a blob file that has been rewritten.
#pragma once

#include <firn/database.h>

#include <string>

#include "compat/sample_of_kinds.h"

namespace firn::compat {

inline std::string Document(int number, std::size_t bytes) {
  std::string text;
  while (text.size() < bytes) {
    text +=
        "document " + std::to_string(number) + " line " + std::to_string(text.size() % 1000) + "\n";
  }
  return text;
}

inline Entries SampleOfBlobs() {
  return {{"appended", Document(1, 5'000) + "tail"},
          {"expiring", Document(2, 300'000)},
          {"large", Document(3, 1'200'000)},
          {"replaced", Document(5, 6'000)},
          {"small", "value"}};
}

inline Result<void> WriteBlobs(Database& database) {
  database.Put("appended", Document(1, 5'000)).value();
  database.Put("expiring", Document(2, 300'000), {.expire_after = kCentury}).value();
  database.Put("replaced", Document(4, 200'000)).value();
  database.Put("small", "value").value();
  database.Flush().value();
  database.Put("replaced", Document(5, 6'000)).value();
  database.CompactRange().value();
  database.Put("large", Document(3, 1'200'000)).value();
  database.Flush().value();
  return database.Append("appended", "tail");
}

}  // namespace firn::compat
