// SPDX-License-Identifier: Apache-2.0
//
// Tables and versions without files, for tests of code that reads only metadata.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "db/version/version.h"

namespace firn {

// Has 1,000 bytes and nine entries, whose sequence is its number.
inline VersionEdit::Added FakeTable(int level, std::uint64_t number, std::string smallest,
                                    std::string largest) {
  TableProperties properties;
  properties.entry_count = 9;
  properties.file_bytes = 1000;
  properties.smallest_key = std::move(smallest);
  properties.largest_key = std::move(largest);
  properties.smallest_sequence = properties.largest_sequence = {number};
  return {
      level,
      {.name = {.birth_level = level, .number = {number}}, .properties = std::move(properties)}};
}

inline VersionEdit EditAdding(std::vector<VersionEdit::Added> tables) {
  VersionEdit edit;
  edit.added = std::move(tables);
  return edit;
}

inline std::shared_ptr<const Version> FakeVersion(std::vector<VersionEdit::Added> tables) {
  return Version().Apply(EditAdding(std::move(tables)), nullptr).value();
}

}  // namespace firn
