// SPDX-License-Identifier: Apache-2.0
//
// Large values that are overwritten, so that an engine has to trade bytes written against space.
#include <algorithm>

#include "families.h"
#include "testbed.h"

namespace firn::bench {
namespace {

// Three writes per entry add up to 4 GB.
constexpr SetSize kBlobSets[] = {
    {40'650, {.key_bytes = 32, .value_bytes = 32 << 10, .hashed = true}},
};

void RunBlobs(const Job& job) {
  Testbed bed(job);
  bed.Begin("put");
  const std::uint64_t distinct = std::min<std::uint64_t>(job.entries, 2048);
  bed.OpenFresh({job.format, HalfCompressibleBytes(distinct * job.format.value_bytes)},
                job.entries);
  const Load fill = bed.LoadOf({.name = "", .action = kPut, .order = kSequential}, job.entries);
  const Load overwrite = bed.LoadOf({.name = "", .action = kPut}, 2 * job.entries);
  const LoadResult filled = RunLoad(bed.data(), fill, &bed.meter());
  LoadResult all = RunLoad(bed.data(), overwrite);
  all.Merge(filled);
  bed.PrintSettled(bed.MeasureSettled(all));
}

}  // namespace

Family BlobFamily() { return {.name = "blobs", .run = RunBlobs, .sets = kBlobSets}; }

}  // namespace firn::bench
