// SPDX-License-Identifier: Apache-2.0
//
// Learns a phrase table from a sample of values. Each round parses the sample with the phrases so
// far, and keeps those phrases and pairs of adjacent ones that cover the most text. The idea is
// FSST's (Boncz et al. 2020), with as many codes as OnPair has (Gargiulo and Venturini 2025).
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "firn/result.h"
#include "sstable/block_memory.h"
#include "sstable/phrase_table.h"

namespace firn {

// Values, one after another.
class TrainingText {
 public:
  void Add(std::string_view value);

  std::size_t bytes() const { return ends_.back(); }
  std::size_t count() const { return ends_.size() - 1; }
  // Is followed by kPhraseBytesMax readable bytes.
  std::string_view value(std::size_t i) const {
    return {text_.data() + ends_[i], ends_[i + 1] - ends_[i]};
  }

 private:
  block_memory::String text_;
  std::vector<std::uint32_t> ends_{0};
};

struct TrainingLimits {
  std::uint32_t codes_max = kPhraseCodesMax;
  std::uint32_t uses_min = 2;  // In the sample.
  // Called every few milliseconds. An error ends the training. May be null.
  std::function<Result<void>()> pause{};
};

// The same sample always yields the same table. Uses at most three times the sample's memory.
Result<std::shared_ptr<const PhraseTable>> TrainPhrases(const TrainingText& sample,
                                                        const TrainingLimits& limits);

}  // namespace firn
