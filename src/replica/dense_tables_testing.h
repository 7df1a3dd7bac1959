// SPDX-License-Identifier: Apache-2.0
//
// Values that dense tables shrink, and what a store's files show of that format.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "base/random.h"
#include "db/engine.h"
#include "db/tree/view.h"

namespace firn {

// Fields from a vocabulary that all values share, but that is too large for one block to show.
inline std::string SimilarValue(std::uint64_t number, std::size_t bytes) {
  constexpr std::uint64_t kFields = 500;
  Random random(number);
  std::string value = "{\"id\":" + std::to_string(number);
  while (value.size() < bytes) {
    Random field(random.Below(kFields));
    value += ",\"" + std::to_string(field.Next()) + "\":" + std::to_string(field.Below(1000));
  }
  return value + "}";
}

struct DenseFileCounts {
  int with_phrases = 0;
  int with_properties = 0;  // Earlier releases reject even their entries in the manifest.
};

inline DenseFileCounts CountDenseFiles(const Engine& engine) {
  DenseFileCounts counts;
  engine.CurrentViewReference()->version->ForEachFile([&counts](int, const TableMeta& file) {
    counts.with_phrases += file.properties.dense.phrases_id != 0 ? 1 : 0;
    counts.with_properties += file.properties.dense != DenseProperties{} ? 1 : 0;
  });
  return counts;
}

}  // namespace firn
