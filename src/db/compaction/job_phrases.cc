// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/job_phrases.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "format/keyspace.h"

namespace firn {
namespace {

// Small tables share a window, because a choice takes as long as writing a few megabytes.
constexpr std::uint64_t kWindowWeightMin = std::uint64_t{16} << 20;
// A keyspace gets a choice of its own from this fraction of a window on.
constexpr std::uint64_t kKeyspaceWindowShare = 16;

std::uint64_t WindowWeightOf(const Options& options) {
  return std::max<std::uint64_t>(options.table_bytes, kWindowWeightMin);
}

// The database's own keys lie on both sides of the keyspaces.
SampledRange KeyspaceOf(std::string_view key) {
  if (IsKeyspaceKey(key)) {
    const std::uint32_t next = NumberOf(key) + 1;
    return {std::string(key.substr(0, kKeyspacePrefixBytes)),
            next == 0 ? std::string(kKeyspacesEnd) : KeyspacePrefix(next)};
  }
  return key < kKeyspaceMark ? SampledRange{{}, std::string(kKeyspaceMark)}
                             : SampledRange{std::string(kKeyspacesEnd), std::nullopt};
}

}  // namespace

JobPhrases::JobPhrases(const CompactionPlan& plan, const Version& version, Setup setup)
    : setup_(std::move(setup)), blobs_(version.blobs().Only(plan.referenced_blob_files())) {
  std::vector<std::pair<std::string_view, std::uint64_t>> ends;
  std::uint64_t left = 0;
  for (const CompactionInput& input : plan.inputs) {
    for (const auto& table : input.tables) {
      inputs_.push_back(table);
      ends.emplace_back(table->meta().largest_key(), table->meta().weight());
      left += table->meta().weight();
      has_keyspaces_ = has_keyspaces_ || table->meta().largest_key() >= kKeyspaceMark;
      has_dense_input_ = has_dense_input_ || table->meta().properties.dense.phrases_id != 0;
    }
  }
  std::ranges::sort(ends);
  // Tables that overlap all others end close together, and their weight lies in all windows.
  const std::uint64_t window_weight = WindowWeightOf(setup_.options);
  std::uint64_t weight = 0;
  for (const auto& [key, table_weight] : ends) {
    weight += table_weight;
    left -= table_weight;
    if (weight >= window_weight / 2 && left >= window_weight / 2) {
      window_ends_.push_back(std::string(key) + '\0');
      weight = 0;
    }
  }
}

SampledRange JobPhrases::WindowOf(std::string_view key) const {
  const auto end = std::ranges::upper_bound(window_ends_, key);
  return {.lower = end == window_ends_.begin() ? std::string() : *std::prev(end),
          .upper = end == window_ends_.end() ? std::nullopt : std::optional(*end)};
}

ValueSampler JobPhrases::SamplerOf(const SampledRange& range) const {
  TableList tables;
  for (const auto& input : inputs_) {
    if (std::shared_ptr<const TableFile> table = input.lock()) {
      tables.push_back(std::move(table));
    }
  }
  return {tables, blobs_, range, setup_.options.block_bytes};
}

// Two slices may both choose. The second then finds the first one's table good enough.
Result<DenseChoice> JobPhrases::ChoiceFor(const SampledRange& range) {
  {
    MutexLock lock(mutex_);
    if (const auto found = choices_.find(range); found != choices_.end()) {
      return found->second;
    }
  }
  ValueSampler sampler = SamplerOf(range);
  FIRN_TRY_ASSIGN(DenseChoice choice, setup_.chooser.Choose({sampler, range, has_dense_input_,
                                                             setup_.pause, setup_.try_borrow}));
  MutexLock lock(mutex_);
  return choices_.try_emplace(range, std::move(choice)).first->second;
}

// Returns the matching input that ends first at or after `key`, or null.
std::shared_ptr<const TableFile> JobPhrases::NextInput(
    std::string_view key, bool (*matches)(const DenseProperties&)) const {
  std::shared_ptr<const TableFile> next;
  for (const auto& input : inputs_) {
    std::shared_ptr<const TableFile> table = input.lock();
    if (table != nullptr && matches(table->meta().properties.dense) &&
        table->meta().largest_key() >= key &&
        (next == nullptr || table->meta().largest_key() < next->meta().largest_key())) {
      next = std::move(table);
    }
  }
  return next;
}

Result<void> JobPhrases::ChoosePages(std::string_view first_key, DenseOptions& dense) {
  SampledRange range = WindowOf(first_key);
  if (has_keyspaces_) {
    SampledRange keyspace = KeyspaceOf(first_key);
    keyspace.lower = std::max(keyspace.lower, range.lower);
    if (range.upper && (!keyspace.upper || *range.upper < *keyspace.upper)) {
      keyspace.upper = range.upper;
    }
    if (SamplerOf(keyspace).weight() >= WindowWeightOf(setup_.options) / kKeyspaceWindowShare) {
      range = std::move(keyspace);
    }
  }
  FIRN_TRY_ASSIGN(const DenseChoice choice, ChoiceFor(range));
  // Packed records stay packed even if they are few, or in the archive where no probe sees them.
  const auto is_packed = [](const DenseProperties& input) { return input.has_packed_pages; };
  dense.may_pack = choice.may_pack || NextInput(first_key, is_packed) != nullptr;
  if (choice.phrases == nullptr) {
    return {};
  }
  MutexLock lock(mutex_);
  if (last_parser_ == nullptr || &last_parser_->table() != choice.phrases.get()) {
    last_parser_ = std::make_shared<const PhraseParser>(choice.phrases);
  }
  dense.phrases = last_parser_;
  return {};
}

Result<void> JobPhrases::ChooseToStayDense(std::string_view first_key, Compression wanted,
                                           DenseOptions& dense) {
  FIRN_TRY(ChoosePages(first_key, dense));
  dense.replaces_quick_codecs = true;
  if (wanted == Compression::kZstd) {
    // Zstd's dictionary does as well as phrases, and a file cannot have both. Packed pages may be
    // far smaller than either.
    const auto next =
        NextInput(first_key, [](const DenseProperties& input) { return input.saved_bytes > 0; });
    const DenseProperties input =
        next != nullptr ? next->meta().properties.dense : DenseProperties{};
    dense.replaces_zstd = input.has_packed_pages && !input.has_zstd_dictionary();
    if (!dense.replaces_zstd) {
      return {};
    }
  }
  const auto next =
      NextInput(first_key, [](const DenseProperties& input) { return input.phrases_id != 0; });
  const std::shared_ptr<const Table> table =
      dense.phrases == nullptr && next != nullptr ? next->Open().value_or(nullptr) : nullptr;
  if (table != nullptr && table->phrases() != nullptr) {
    dense.phrases = std::make_shared<const PhraseParser>(table->phrases());
  }
  return {};
}

}  // namespace firn
