// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/value_sampler.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/read_context.h"
#include "db/version/damage.h"
#include "db/version/local_read_scope.h"
#include "format/blob_reference.h"
#include "sstable/table_compressor.h"
#include "sstable/table_scan.h"

namespace firn {
namespace {

// Each is open while the sampler lives. Of more tables, every n-th stands for the others.
constexpr std::size_t kSampledTablesMax = 48;

}  // namespace

// Two random bytes are equal once in 256 times, and two of Base64 once in 64.
bool LooksRandom(std::string_view bytes) {
  constexpr std::uint64_t kPairsPerEqualPair = 128;
  std::array<std::uint32_t, 256> counts{};
  std::uint64_t equal_pairs = 0;
  for (const char byte : bytes) {
    equal_pairs += counts[static_cast<std::uint8_t>(byte)]++;
  }
  return equal_pairs * kPairsPerEqualPair < bytes.size() * bytes.size() / 2;
}

bool MayReturnToTable(const BlobReference& value, const BlobSet& blobs, std::size_t block_bytes) {
  const BlobFile* const blob =
      value.bytes <= DenseValueBytesMax(block_bytes) ? blobs.Find(value.file) : nullptr;
  return blob != nullptr && blob->file->meta().is_compressed() && !IsDamaged(*blob->file) &&
         blob->file->place() != TablePlace::kCold;
}

ValueSampler::ValueSampler(const TableList& tables, const BlobSet& blobs, SampledRange range,
                           std::size_t block_bytes)
    : blobs_(blobs), range_(std::move(range)), block_bytes_(block_bytes) {
  TableList within = tables;
  std::erase_if(within, [this](const auto& table) {
    return table->meta().empty() || table->meta().largest_key() < range_.lower ||
           (range_.upper && table->meta().smallest_key() >= *range_.upper);
  });
  // A large table must stand for itself.
  std::ranges::sort(within, std::greater{}, [](const auto& table) {
    return std::pair(table->meta().uncompressed_bytes(), table->meta().name.number);
  });
  const std::size_t stride = within.size() / (kSampledTablesMax / 2) + 1;
  const LocalReadScope local;
  for (std::size_t i = 0, step = 1; i < within.size(); i += step) {
    step = i < kSampledTablesMax / 2 ? 1 : std::min(stride, within.size() - i);
    AddTable(*within[i], static_cast<double>(step));
  }
}

void ValueSampler::AddTable(const TableFile& file, double stands_for) {
  const std::shared_ptr<const Table> table = file.Open().value_or(nullptr);
  if (table == nullptr) {
    return;
  }
  const TableMeta& meta = file.meta();
  const double block = 1 / static_cast<double>(meta.properties.block_count);
  const auto begin_at = [&](std::string_view key) {
    return std::min(1 - block, table->ApproximateFractionBefore(key));
  };
  const double end = range_.upper ? begin_at(*range_.upper) + block : 1;
  const auto add = [&](double from, double to, double share) {
    const double bytes = share * stands_for * static_cast<double>(meta.uncompressed_bytes());
    pieces_.push_back({.table = table, .begin = from, .end = to, .bytes = bytes});
    bytes_ += bytes;
  };
  weight_ += (end - begin_at(range_.lower)) * stands_for * static_cast<double>(meta.weight());
  // A block of references stands for far more data than others. The table's sample knows where.
  TableSample sample;
  if (!meta.properties.blob_uses.empty() && meta.properties.block_count > 1) {
    sample = file.ReadSample().value_or(TableSample{});
  }
  const double share = 1 / std::max(1.0, static_cast<double>(sample.entries.size()));
  std::erase_if(sample.entries, [this](const SampledEntry& entry) {
    return entry.key < range_.lower || (range_.upper && entry.key >= *range_.upper);
  });
  for (std::size_t i = 0; i < sample.entries.size(); ++i) {
    const double from = begin_at(sample.entries[i].key);
    const double to = i + 1 < sample.entries.size() ? begin_at(sample.entries[i + 1].key) : end;
    add(from, std::max(to, from + block), share);
  }
  if (sample.entries.empty()) {
    add(begin_at(range_.lower), end, end - begin_at(range_.lower));
  }
}

void ValueSampler::Draw(std::size_t runs, std::size_t run_bytes, const Visitor& visitor) {
  constexpr std::uint64_t kSteps = 1 << 20;
  const LocalReadScope local;
  const double stratum = bytes_ / static_cast<double>(runs);
  // Leaves room for the run, so that it seldom reaches the next one.
  const double spread = std::max(0.0, stratum - static_cast<double>(run_bytes));
  std::size_t run = 0;
  const auto start_of = [&](std::size_t index) {
    return static_cast<double>(index) * stratum +
           spread * static_cast<double>(random_.Below(kSteps)) / kSteps;
  };
  double at = start_of(0);
  double passed = 0;
  for (const Piece& piece : pieces_) {
    std::optional<Table::Scan> scan;
    while (run < runs && at < passed + piece.bytes) {
      if (!scan) {
        scan.emplace(piece.table, Table::Scan::Cached::kUse, 0, Table::Scan::LargeValues::kDeferred,
                     range_.lower);
      }
      scan->SeekToFraction(piece.begin + (piece.end - piece.begin) * (at - passed) / piece.bytes);
      DrawRun(*scan, run_bytes, visitor);
      at = start_of(++run);
    }
    passed += piece.bytes;
  }
}

void ValueSampler::DrawRun(Table::Scan& scan, std::size_t run_bytes, const Visitor& visitor) {
  constexpr std::size_t kEntryOverheadBytes = 8;
  constexpr std::size_t kReferencesPerRunMax = 4;
  if (scan.valid() && scan.entry().key < range_.lower) {
    scan.Seek(range_.lower);
  }
  for (std::size_t bytes = 0; bytes < run_bytes && scan.valid() && !scan.value_is_deferred() &&
                              (!range_.upper || scan.entry().key < *range_.upper);
       scan.Next()) {
    const Entry& stored = scan.entry();
    const Entry entry = WithReturnedValue(stored);
    bytes += entry.key.size() + entry.value.size() + kEntryOverheadBytes;
    // Or each run that starts among such values would go on to the same entry after them.
    bytes += std::min<std::uint64_t>(SeparatedBytes(entry), run_bytes / kReferencesPerRunMax);
    if (entry.value.size() <= DenseValueBytesMax(block_bytes_)) {
      visitor.entry(entry, stored.key.size() + stored.value.size() + SeparatedBytes(stored));
    }
  }
  if (visitor.end_of_run) {
    visitor.end_of_run();
  }
}

Entry ValueSampler::WithReturnedValue(const Entry& entry) {
  const std::optional<BlobReference> reference =
      IsBlobReference(entry.kind) ? ParseBlobReference(entry.kind, entry.value) : std::nullopt;
  if (!reference || !MayReturnToTable(*reference, blobs_, block_bytes_) ||
      reference->chunk_count() != 1) {
    return entry;
  }
  ReadContext read_context;
  read_context.SetFillCache(false);
  read_context.SetUncounted();
  const Result<std::string_view> value = blobs_.LoadChunk(*reference, 0, read_context);
  if (!value || LooksRandom(*value)) {
    return entry;
  }
  value_ = *value;
  return {entry.key, entry.sequence, LoadedKind(entry.kind), value_};
}

}  // namespace firn
