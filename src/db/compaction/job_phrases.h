// SPDX-License-Identifier: Apache-2.0
//
// Gives each output of one compaction its kinds of pages. The job's keys are divided into windows
// of about one table, and those at large keyspaces. Outputs that begin in the same part share a
// choice. Keeps no input alive. Thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "db/compaction/phrase_chooser.h"
#include "db/compaction/plan.h"
#include "firn/options.h"
#include "firn/result.h"
#include "sstable/phrase_parser.h"
#include "sstable/table_compressor.h"

namespace firn {

class JobPhrases {
 public:
  // See PhraseChooser::Request.
  struct Setup {
    PhraseChooser& chooser;
    const Options& options;
    std::function<Result<void>()> pause;
    std::function<bool(std::size_t bytes)> try_borrow;
  };
  JobPhrases(const CompactionPlan& plan, const Version& version, Setup setup);

  // These fail only with the error of `pause`.

  Result<DenseChoice> ChoiceForAll() { return ChoiceFor({}); }
  // Sets `phrases` and `may_pack` for the output that begins with this key.
  Result<void> ChoosePages(std::string_view first_key, DenseOptions& dense);
  // Like ChoosePages, but keeps the pages of the inputs where the `wanted` compression could take
  // more space.
  Result<void> ChooseToStayDense(std::string_view first_key, Compression wanted,
                                 DenseOptions& dense);

 private:
  SampledRange WindowOf(std::string_view key) const;
  ValueSampler SamplerOf(const SampledRange& range) const;
  std::shared_ptr<const TableFile> NextInput(std::string_view key,
                                             bool (*matches)(const DenseProperties&)) const;
  Result<DenseChoice> ChoiceFor(const SampledRange& range);

  const Setup setup_;
  const BlobSet blobs_;
  std::vector<std::weak_ptr<const TableFile>> inputs_;
  std::vector<std::string> window_ends_;  // Ascending and exclusive. The last window has none.
  bool has_keyspaces_ = false;
  bool has_dense_input_ = false;
  Mutex mutex_;
  std::map<SampledRange, DenseChoice> choices_ FIRN_GUARDED_BY(mutex_);
  std::shared_ptr<const PhraseParser> last_parser_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
