// SPDX-License-Identifier: Apache-2.0
#include "workload.h"

namespace firn::bench {

// --- Families.

const std::vector<Family>& Families() {
  static const std::vector<Family> families = {
      {.name = "sync", .what = "LevelDB's fillsync", .workloads = SyncWorkloads(), .turns = 5},
      {.name = "classic", .what = "LevelDB's rows", .workloads = ClassicWorkloads()},
      {.name = "rocksdb", .what = "RocksDB's rows", .workloads = RocksWorkloads()},
      {.name = "ycsb",
       .what = "YCSB, 100 B",
       .workloads = YcsbWorkloads(),
       .value_bytes = 100,
       .scattered = true},
      {.name = "ycsb-1k",
       .what = "YCSB, 1 KB",
       .workloads = YcsbWorkloads(),
       .value_bytes = 1000,
       .entries_share = 0.2,
       .scattered = true},
      {.name = "daily", .what = "what users feel", .workloads = DailyWorkloads()},
      {.name = "open", .what = "reopening", .workloads = OpenWorkloads()},
      {.name = "large",
       .what = "larger than memory",
       .workloads = LargeWorkloads(),
       .larger_than_memory = true},
  };
  return families;
}

bool IsWriting(Action action) {
  using enum Action;
  switch (action) {
    case kGet:
    case kGetMissing:
    case kMultiGet:
    case kSeek:
    case kSeekKept:
    case kSeekBack:
    case kSweep:
    case kSweepBack: return false;
    default: return true;
  }
}

// --- Classic workloads.
//
// Modeled on LevelDB's db_bench, with two differences. fillrandom writes each key exactly once, so
// every read hits and the live size is known. fillsync is a separate family, so that engines
// alternate within seconds; disk speed drifts over the minutes that the other rows take.

std::span<const Workload> SyncWorkloads() {
  static constexpr Workload kRows[] = {
      {.name = "fillsync",
       .action = Action::kPutSynced,
       .operations = Operations::kOfSyncs,
       .fresh = true},
  };
  return kRows;
}

std::span<const Workload> ClassicWorkloads() {
  using enum Action;
  using enum KeyOrder;
  using enum Operations;
  using enum Settling;
  static constexpr Workload kRows[] = {
      {.name = "fillseq",
       .action = kPut,
       .order = kInOrder,
       .operations = kOfEntries,
       .settling = kReports,
       .fresh = true},
      {.name = "fill100K",
       .action = kPut,
       .order = kInOrder,
       .operations = kOfEntries,
       .share = 0.001,
       .settling = kReports,
       .fresh = true,
       .value_bytes = 100'000},
      {.name = "fillrandom",
       .action = kPut,
       .order = kShuffled,
       .operations = kOfEntries,
       .settling = kReports,
       .fresh = true},
      {.name = "overwrite", .action = kPut, .operations = kOfEntries, .settling = kReports},
      {.name = "readrandom", .action = kGet},
      {.name = "readmissing", .action = kGetMissing},
      {.name = "readhot", .action = kGet, .order = kHot},
      {.name = "seekrandom", .action = kSeek, .share = 0.5},
      {.name = "seekrandom kept cursor", .action = kSeekKept, .share = 0.5},
      {.name = "seekrandom+10", .action = kSeek, .share = 0.3, .each = 11},
      {.name = "seekrandom+100", .action = kSeek, .share = 0.1, .each = 101},
      {.name = "readseq", .action = kSweep},
      {.name = "readreverse", .action = kSweepBack},
      {.name = "compact", .action = kCompact},
      {.name = "readrandom compacted", .action = kGet},
      {.name = "readmissing compacted", .action = kGetMissing},
      {.name = "seekrandom compacted", .action = kSeek, .share = 0.5},
      {.name = "seekrandom+10 compacted", .action = kSeek, .share = 0.3, .each = 11},
      {.name = "readseq compacted", .action = kSweep},
      {.name = "readreverse compacted", .action = kSweepBack},
      {.name = "deleterandom",
       .action = kDelete,
       .operations = kOfEntries,
       .share = 0.5,
       .settling = kReports},
      {.name = "deleteseq",
       .action = kDelete,
       .order = kInOrder,
       .operations = kOfEntries,
       .settling = kReports},
  };
  return kRows;
}

// --- Daily workloads.
//
// Everyday scenarios that benchmarks usually skip. See DailyRows in runner.cc.

std::span<const Workload> DailyWorkloads() {
  using enum Action;
  using enum KeyOrder;
  using enum Operations;
  using enum Settling;
  static constexpr Workload kRows[] = {
      {.name = "load",
       .action = kPut,
       .order = kShuffled,
       .operations = kOfEntries,
       .settling = kSilent,
       .fresh = true},
      {.name = "sustained overwrite", .action = kSustain, .operations = kOfEntries},
      {.name = "long cursor under writes",
       .action = kLongCursor,
       .operations = kOfEntries,
       .share = 0.5},
      {.name = "space after deleting 90 %",
       .action = kThinOut,
       .operations = kOfEntries,
       .share = 0.9},
      {.name = "queue", .action = kQueue, .operations = kOfEntries, .share = 0.004, .fresh = true},
  };
  return kRows;
}

std::span<const Workload> OpenWorkloads() {
  using enum Action;
  static constexpr Workload kRows[] = {
      {.name = "open after kill -9", .action = kReopenKilled},
      {.name = "open after close", .action = kReopenClosed},
  };
  return kRows;
}

// --- Large workloads.
//
// The data set is five times the memory limit, which includes the page cache.

std::span<const Workload> LargeWorkloads() {
  using enum Action;
  using enum KeyOrder;
  using enum Operations;
  using enum Settling;
  static constexpr Workload kRows[] = {
      {.name = "fillrandom",
       .action = kPut,
       .order = kShuffled,
       .operations = kOfEntries,
       .settling = kReports,
       .fresh = true},
      {.name = "readrandom", .action = kGet, .share = 0.1},
      {.name = "readrandom zipfian", .action = kGet, .order = kZipfian, .share = 0.2},
      {.name = "readmissing", .action = kGetMissing, .share = 0.2},
      {.name = "fwdrange", .action = kSeek, .share = 0.02, .each = 100},
      {.name = "overwrite zipfian",
       .action = kPut,
       .order = kZipfian,
       .operations = kOfEntries,
       .share = 0.1,
       .settling = kReports},
      {.name = "overwrite",
       .action = kPut,
       .operations = kOfEntries,
       .share = 0.1,
       .settling = kReports},
      {.name = "overwrite half",
       .action = kPut,
       .operations = kOfEntries,
       .share = 0.5,
       .settling = kReports},
  };
  return kRows;
}

// --- RocksDB workloads.
//
// Modeled on RocksDB's tools/benchmark_compare.sh, in the same order. The "as left" rows run with
// the compaction backlog from overwritesome.

std::span<const Workload> RocksWorkloads() {
  using enum Action;
  using enum KeyOrder;
  using enum Operations;
  using enum Settling;
  static constexpr Workload kRows[] = {
      {.name = "load",
       .action = kPut,
       .order = kShuffled,
       .operations = kOfEntries,
       .settling = kSilent,
       .fresh = true},
      {.name = "revrange", .action = kSeekBack, .share = 0.1, .each = 100},
      {.name = "fwdrange", .action = kSeek, .share = 0.1, .each = 100},
      {.name = "multireadrandom", .action = kMultiGet, .share = 0.1, .each = 10},
      {.name = "overwritesome", .action = kPut, .operations = kOfEntries, .share = 0.1},
      {.name = "readrandom as left", .action = kGet},
      {.name = "seekrandom as left", .action = kSeek, .share = 0.5},
      {.name = "readwhilewriting", .action = kGet, .with_writer = true},
      {.name = "fwdrangewhilewriting",
       .action = kSeek,
       .share = 0.3,
       .each = 10,
       .with_writer = true},
      {.name = "overwriteandwait",
       .action = kPut,
       .operations = kOfEntries,
       .share = 0.5,
       .settling = kIncludes},
  };
  return kRows;
}

// --- YCSB workloads.
//
// YCSB's core workloads, in the standard order. D and E grow the data set.

std::span<const Workload> YcsbWorkloads() {
  using enum Action;
  using enum KeyOrder;
  using enum Operations;
  using enum Settling;
  static constexpr Workload kRows[] = {
      {.name = "load",
       .action = kPut,
       .order = kInOrder,
       .operations = kOfEntries,
       .settling = kReports,
       .fresh = true},
      {.name = "A", .action = kMix, .order = kZipfian, .mix = {.read = 50, .update = 50}},
      {.name = "B", .action = kMix, .order = kZipfian, .mix = {.read = 95, .update = 5}},
      {.name = "C", .action = kGet, .order = kZipfian},
      {.name = "F",
       .action = kMix,
       .order = kZipfian,
       .mix = {.read = 50, .read_modify_write = 50}},
      {.name = "D", .action = kMix, .order = kLatest, .mix = {.read = 95, .insert = 5}},
      {.name = "E",
       .action = kMix,
       .order = kZipfian,
       .share = 0.2,
       .each = 100,
       .mix = {.insert = 5, .scan = 95}},
  };
  return kRows;
}

}  // namespace firn::bench
