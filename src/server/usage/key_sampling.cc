// SPDX-License-Identifier: Apache-2.0
#include "server/usage/key_sampling.h"

#include <algorithm>
#include <memory>
#include <numeric>
#include <utility>

#include "base/check.h"
#include "db/engine.h"
#include "db/tree/view.h"
#include "memtable/memtable_cursor.h"
#include "server/usage/hidden_samples.h"
#include "server/usage/strata.h"
#include "server/usage/table_sampling.h"
#include "sstable/table_compressor.h"

namespace firn::server {
namespace {

using Tables = std::vector<const TableFile*>;

double SumOf(const std::vector<double>& sizes) {
  return std::accumulate(sizes.begin(), sizes.end(), 0.0);
}

// A memtable counts with its uncompressed entries, which is about what the log holds of them.
void AddMemtable(const Memtable& memtable, const SamplingRange& range, KeySampleBuilder& samples) {
  samples.BeginTable(nullptr);
  EntryWeigher weigher(range.now);
  for (Memtable::Scan scan(memtable); scan.valid(); scan.Next()) {
    const Entry entry = scan.entry();
    if (range.Holds(entry.key)) {
      const auto bytes = static_cast<double>(entry.key.size() + entry.value.size());
      samples.Add(entry.key, entry.sequence, weigher.Weigh(entry, bytes));
    } else if (entry.key >= range.bounds.lower) {
      break;
    }
  }
}

// The tables that overlap the range, by the way in which they are sampled.
struct TablePlan {
  Tables by_blocks;
  Tables by_stored_sample;
};

TablePlan PlanTables(const Version& version, const SamplingRange& range,
                     const SamplingBudget& budget) {
  Tables overlapping;
  std::uint64_t open_bytes = 0;
  for (int level = 0; level <= version.deepest_level(); ++level) {
    for (const auto& table : version.tables(level)) {
      const TableMeta& meta = table->meta();
      if (range.Holds(std::max<std::string_view>(meta.smallest_key(), range.bounds.lower)) &&
          meta.largest_key() >= range.bounds.lower) {
        overlapping.push_back(table.get());
        open_bytes += meta.EstimatedOpenBytes();
      }
    }
  }
  const bool opens_all =
      overlapping.size() <= budget.opened_tables && open_bytes <= budget.opened_bytes;
  TablePlan plan;
  for (const TableFile* table : overlapping) {
    const bool is_inside =
        range.Holds(table->meta().smallest_key()) && range.Holds(table->meta().largest_key());
    (opens_all || !is_inside ? plan.by_blocks : plan.by_stored_sample).push_back(table);
  }
  return plan;
}

Result<void> AddStoredSamples(const Tables& tables, const SamplingRange& range,
                              const SamplingBudget& budget, KeySampleBuilder& samples) {
  constexpr double kBlocksWithoutSample = 16;
  std::vector<double> sizes;
  for (const TableFile* table : tables) {
    sizes.push_back(static_cast<double>(table->data_bytes()));
  }
  const double step = tables.size() <= budget.stored_samples
                          ? 0
                          : SumOf(sizes) / static_cast<double>(budget.stored_samples);
  for (const Stratum& stratum : Stratify(sizes, step, samples.random())) {
    const TableFile& table = *tables[stratum.drawn];
    const double bytes = sizes[stratum.drawn];
    samples.BeginTable(&table, stratum.bytes / bytes, stratum.bytes - bytes);
    FIRN_TRY_ASSIGN(const bool has_sample, AddStoredSample(table, range, samples));
    if (!has_sample) {
      FIRN_TRY_ASSIGN(const TableBlocks blocks, TableBlocks::Open(table, range));
      FIRN_TRY(blocks.AddSample(SumOf(blocks.sizes()) / kBlocksWithoutSample, samples));
    }
  }
  return {};
}

Result<void> AddBlocks(const Tables& tables, const SamplingRange& range,
                       const SamplingBudget& budget, KeySampleBuilder& samples) {
  // Blocks that are larger than this, such as those of one large value, count as several.
  constexpr double kBlockBytes = 32 << 10;
  constexpr double kDrawsMin = 16;
  std::vector<TableBlocks> opened;
  double bytes = 0;
  double count = 0;
  double mean_drawn_bytes = 0;  // Blocks are drawn by their size.
  for (const TableFile* table : tables) {
    FIRN_TRY_ASSIGN(TableBlocks blocks, TableBlocks::Open(*table, range));
    for (const double size : blocks.sizes()) {
      bytes += size;
      count += std::max(1.0, size / kBlockBytes);
      mean_drawn_bytes += (size - mean_drawn_bytes) * size / bytes;
    }
    opened.push_back(std::move(blocks));
  }
  const auto blocks_max = static_cast<double>(budget.blocks);
  const double draws =
      std::max(kDrawsMin, blocks_max / std::max(1.0, mean_drawn_bytes / kBlockBytes));
  for (std::size_t i = 0; i < tables.size(); ++i) {
    samples.BeginTable(tables[i]);
    FIRN_TRY(opened[i].AddSample(count <= blocks_max ? 0 : bytes / draws, samples));
  }
  return {};
}

}  // namespace

Result<std::vector<KeySample>> SampleKeys(const Engine& engine, const ScanBounds& bounds,
                                          const SamplingBudget& budget, UnixTime now) {
  FIRN_TRY(engine.CheckOpen());
  const SequenceNumber latest = engine.LatestSequence();
  const std::shared_ptr<const View> view = engine.CurrentViewReference();
  const SamplingRange range{
      .bounds = bounds,
      .now = now,
      .separated_bytes_min = engine.options().block_bytes / 2,
      .dense_value_bytes_max = DenseValueBytesMax(engine.options().block_bytes)};
  KeySampleBuilder builder;
  const TablePlan plan = PlanTables(*view->version, range, budget);
  FIRN_TRY(AddStoredSamples(plan.by_stored_sample, range, budget, builder));
  FIRN_TRY(AddBlocks(plan.by_blocks, range, budget, builder));
  for (const FrozenMemtable& frozen : view->frozen_newest_first) {
    AddMemtable(*frozen.memtable, range, builder);
  }
  AddMemtable(*view->active, range, builder);
  std::vector<KeySample> samples = std::move(builder).Finish();
  MarkHiddenSamples(*view, latest, budget.lookup_bytes, samples);
  return samples;
}

}  // namespace firn::server
