// SPDX-License-Identifier: Apache-2.0
//
// JSON documents of four sizes, each of which is written once and then read.
#include <algorithm>

#include "documents.h"
#include "families.h"
#include "testbed.h"

namespace firn::bench {
namespace {

// 400 MB, which does not fit into Firn's default memory budget.
constexpr SetSize JsonSet(std::size_t document_bytes) {
  return {400'000'000 / document_bytes, {.key_bytes = 16, .value_bytes = document_bytes}};
}
constexpr SetSize kJsonSets[] = {JsonSet(1'000), JsonSet(6'000), JsonSet(100'000),
                                 JsonSet(1'000'000)};

void RunJson(const Job& job) {
  Testbed bed(job);
  bed.Begin("put");
  bed.OpenFresh({job.format, MakeDocuments(job.entries, job.format.value_bytes, job.seed)},
                job.entries);
  const Load fill = bed.LoadOf({.name = "", .action = kPut, .order = kShuffled}, job.entries);
  bed.PrintSettled(bed.MeasureSettled(RunLoad(bed.data(), fill, &bed.meter())));
  bed.data().maker = EntryMaker(job.format);  // Keeps the documents out of the next rows' RSS.

  const auto print_reads = [&](const Load& load) {
    Figures figures = bed.MeasureReads(load);
    figures["mb_per_second"] = Divide(job.format.bytes(), figures["us_per_op"]);
    bed.Print(figures);
  };
  const Load scan = bed.LoadOf({.name = "", .action = kScan}, 1);
  bed.Begin("get");
  RunLoad(bed.data(), scan);  // Warms the cache.
  print_reads(bed.LoadOf({.name = "", .action = kGet}, std::min(job.entries, job.reads / 10)));
  bed.Begin("scan");
  print_reads(scan);
}

}  // namespace

Family JsonFamily(Compression compression) {
  return {.name = compression == Compression::kZstd ? "json-zstd" : "json-lz4",
          .run = RunJson,
          .sets = kJsonSets,
          .compression = compression};
}

}  // namespace firn::bench
