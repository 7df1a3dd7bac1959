// SPDX-License-Identifier: Apache-2.0
//
// Chooses the phrase table for a key range that a compaction is about to write (decision 44). It
// first learns a small table from the range, which is quick. An existing table is reused unless
// that trial beats it, and only then a full one is trained. So tables are shared while the data
// keeps its shape. All phrase tables of a database stay within an eighth of its memory budget: as
// they approach that, new ones get smaller, and finally none is trained. Phrases must beat
// packed pages as they must beat LZ4 (decision 50).
//
// Thread-safe. Makes one choice at a time, so that each can reuse the one before.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "base/mutex.h"
#include "db/compaction/value_sampler.h"
#include "firn/result.h"
#include "sstable/phrase_table.h"

namespace firn {

class MemoryBudget;
class Tree;
struct EngineSetup;

struct DenseChoice {
  std::shared_ptr<const PhraseTable> phrases{};  // Null if they would not save an eighth.
  bool may_pack = false;                         // See DenseOptions.
  bool has_zstd_blocks = false;                  // Enough of them for a dictionary.
  bool has_sample = false;                       // Some of the range could be read.
};

class PhraseChooser {
 public:
  struct Request {
    ValueSampler& sampler;
    const SampledRange& range;
    bool has_dense_input;                 // The job replaces a table that has phrases.
    std::function<Result<void>()> pause;  // An error ends the choice.
    // Borrows from the memory budget if it can lend that much. The chooser returns the memory.
    std::function<bool(std::size_t bytes)> try_borrow;
  };

  PhraseChooser(const EngineSetup& setup, const Tree& tree, MemoryBudget& memory)
      : setup_(setup), tree_(tree), memory_(memory) {}

  // Fails only with the error of `pause`.
  Result<DenseChoice> Choose(const Request& request);

 private:
  class Choice;

  const EngineSetup& setup_;
  const Tree& tree_;
  MemoryBudget& memory_;
  Mutex mutex_;
  ConditionVariable free_;
  bool is_choosing_ FIRN_GUARDED_BY(mutex_) = false;
  // The tables that running jobs have trained, oldest first. Belongs to the thread that chooses.
  std::vector<std::weak_ptr<const PhraseTable>> trained_;
};

}  // namespace firn
