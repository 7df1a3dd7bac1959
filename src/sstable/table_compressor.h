// SPDX-License-Identifier: Apache-2.0
//
// Decides how each block of one file is compressed, and keeps what the file must store for that.
// A block is either quick, as in a flush, or dense:
//
//   compression   quick          dense table block       dense blob chunk
//   kDense        LZ4            a dense or packed page  LZ4HC
//   kZstd         Zstd level 1   level 6 with a dictionary, trained on the file's first blocks
//
// A dictionary thus never holds text that the file's blocks lack. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "firn/options.h"
#include "firn/result.h"
#include "sstable/block_memory.h"
#include "sstable/compression.h"
#include "sstable/compression_queue.h"
#include "sstable/phrase_table.h"
#include "sstable/table_dictionary.h"
#include "sstable/table_properties.h"

namespace firn {

struct DenseOptions {
  // Asked for each block, which is quick if there is no time for more. Null means never.
  std::function<bool()> has_time{};
  std::shared_ptr<const PhraseParser> phrases{};  // If null, there are no dense pages.
  bool may_pack = false;                          // Small records may become packed pages.
  std::size_t zstd_sample_bytes = std::size_t{2} << 20;
  bool is_settled = false;  // Even if no block turns out dense.
  // Tables of kNone and kLz4 get pages too, because the disk has no room for what they ask.
  bool replaces_quick_codecs = false;
  bool replaces_zstd = false;  // Likewise.
  // For each byte of the blocks that are copied from another file, what that file had saved.
  double saved_per_copied_byte = 0;
};

// The largest value that shares a dense block with others. A larger one belongs in a blob file.
std::size_t DenseValueBytesMax(std::size_t block_bytes);
// The uncompressed size of a page that shrinks by the factor `ratio`.
std::size_t PageRawBytes(std::size_t block_bytes, double ratio);

class TableCompressor {
 public:
  TableCompressor(std::size_t block_bytes, const CompressionHelp& help,
                  CompressionQueue::Sink sink);

  // Call before the first block.
  void SetDense(DenseOptions dense) { dense_ = std::move(dense); }
  Compression ForTableBlock(Compression wanted) const {
    const bool is_replaced =
        wanted == Compression::kZstd ? dense_.replaces_zstd : dense_.replaces_quick_codecs;
    return is_replaced ? Compression::kDense : wanted;
  }
  // Whether a table block of this compression would be dense now.
  bool IsDense(Compression compression) const;
  bool UsesDictionary(Compression compression) const {
    return IsDense(compression) && (compression == Compression::kZstd || dense_.phrases != nullptr);
  }
  // The uncompressed size at which a dense block has a good stored size.
  std::size_t DenseBlockBytes(Compression compression) const;

  // These are as in CompressionQueue. `is_dense` is the result of IsDense when the block began.
  Result<void> PushBlock(std::string_view block, Compression compression, bool is_dense);
  Result<void> PushChunk(std::string_view start, std::string_view chunk, Compression compression);
  Result<void> Drain();
  std::uint64_t estimated_bytes() const { return queue_.estimated_bytes() + held_.size() / 2; }

  void NoteIncomplete() { is_incomplete_ = true; }
  void NoteCopied(std::size_t stored_bytes);
  // Estimates how much larger the blocks so far would be if all were quick.
  std::uint64_t saved_bytes() const;

  // Call these after the last Drain.
  std::optional<TableDictionary> dictionary() const;
  DenseProperties properties() const;

 private:
  struct Ratio {
    double raw = 0;
    double stored = 0;
  };

  bool WritesPages(Compression compression) const {
    return compression == Compression::kDense && (dense_.phrases != nullptr || dense_.may_pack);
  }
  bool HasTime() const { return dense_.has_time && dense_.has_time(); }
  Result<void> PushQuick(std::string_view start, std::string_view rest, Compression compression);
  Result<void> PushDense(std::string_view start, std::string_view rest, Recipe recipe);
  Result<void> ReleaseHeld();
  bool CountDenseBlock();
  void MeasureQuick(std::string_view raw, std::size_t sampled_bytes, Compression compression);
  bool TryMeasureSmallRecords(std::string_view raw);
  Result<void> Take(const StoredBlock& block, bool is_thorough);

  const std::size_t block_bytes_;
  const CompressionQueue::Sink sink_;
  DenseOptions dense_;
  std::deque<bool> are_thorough_;  // For the blocks in the queue.
  CompressionQueue queue_;
  // Blocks that wait for the Zstd dictionary.
  block_memory::String held_;
  std::vector<std::size_t> held_sizes_;
  bool is_zstd_trained_ = false;
  std::shared_ptr<const ZstdDictionary> zstd_;
  bool uses_zstd_ = false;
  std::unique_ptr<PhraseSet> used_phrases_;  // Null until the first page.
  bool has_packed_pages_ = false;
  bool was_hurried_ = false;
  bool is_incomplete_ = false;
  std::uint64_t dense_blocks_ = 0;
  Ratio all_;     // Of dense blocks, as are the next two.
  Ratio recent_;  // Decays.
  Ratio quick_;   // Of a sample, with the quick codec.
  double copied_saved_bytes_ = 0;
};

}  // namespace firn
