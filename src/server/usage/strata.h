// SPDX-License-Identifier: Apache-2.0
//
// Stratified sampling: divides a sequence into runs of similar size, and draws one item of each.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "server/usage/key_sample.h"

namespace firn::server {

struct Stratum {
  std::size_t drawn = 0;  // The index of the item that stands for the run.
  double bytes = 0;       // Of the whole run.
};

// A run ends once it has `step` bytes, and a larger item is a run of its own. An item's chance is
// its share of the run.
inline std::vector<Stratum> Stratify(std::span<const double> sizes, double step, Random& random) {
  std::vector<Stratum> strata;
  for (std::size_t i = 0; i < sizes.size(); ++i) {
    if (strata.empty() || strata.back().bytes >= step || sizes[i] >= step) {
      strata.push_back({.drawn = i});
    }
    Stratum& last = strata.back();
    last.bytes += sizes[i];
    last.drawn = IsDrawn(random, sizes[i], last.bytes) ? i : last.drawn;
  }
  return strata;
}

}  // namespace firn::server
