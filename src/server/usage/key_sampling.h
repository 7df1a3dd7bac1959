// SPDX-License-Identifier: Apache-2.0
//
// Samples the entries of a key range in proportion to their bytes on disk. It never seeks to a live
// key, so neither the number of prefixes nor tombstones add to its cost. It walks the memtables,
// and reads a bounded amount from tables.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "db/read/scan_bounds.h"
#include "firn/result.h"
#include "format/expiry.h"
#include "server/usage/key_sample.h"

namespace firn {
class Engine;
}

namespace firn::server {

struct SamplingBudget {
  // Up to this many tables, with filters and indexes of up to this size, are sampled by blocks. So
  // is every table that straddles a bound.
  std::size_t opened_tables = 32;
  std::uint64_t opened_bytes = std::uint64_t{16} << 20;
  // A range with no more blocks than this is read whole.
  std::size_t blocks = 512;
  // Of more tables, about this many stand for all.
  std::size_t stored_samples = 512;
  // See MarkHiddenSamples.
  std::uint64_t lookup_bytes = std::uint64_t{32} << 20;
};

// Takes stored keys. The result is in no order, and its `table` fields must not be followed.
Result<std::vector<KeySample>> SampleKeys(const Engine& engine, const ScanBounds& bounds,
                                          const SamplingBudget& budget, UnixTime now);

}  // namespace firn::server
