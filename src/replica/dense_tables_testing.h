// SPDX-License-Identifier: Apache-2.0
//
// Values that dense tables shrink, and what a store's files show of that format.
#pragma once

#include "db/engine.h"
#include "db/tree/view.h"
#include "engine/similar_values.h"

namespace firn {

// Too many for one block to show.
inline constexpr ValueShape kManyWords{.words = 500};

struct LiveDenseFiles {
  int with_phrases = 0;
  int with_properties = 0;  // Earlier releases reject even their entries in the manifest.
};

inline LiveDenseFiles CountDenseFiles(const Engine& engine) {
  LiveDenseFiles counts;
  engine.CurrentViewReference()->version->ForEachFile([&counts](int, const TableMeta& file) {
    counts.with_phrases += file.properties.dense.phrases_id != 0 ? 1 : 0;
    counts.with_properties += file.properties.dense != DenseProperties{} ? 1 : 0;
  });
  return counts;
}

}  // namespace firn
