// SPDX-License-Identifier: Apache-2.0
//
// Opening first reads and verifies the footer, properties, dictionary, filter and index. The caller
// then keeps either all of them in memory (Table) or only a summary (partitioned_table.h).
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "env/file_system.h"
#include "firn/result.h"
#include "sstable/block_cache.h"
#include "sstable/block_reader.h"
#include "sstable/bloom_filter.h"
#include "sstable/table_format.h"
#include "sstable/table_index.h"
#include "sstable/table_input.h"
#include "sstable/table_sample.h"

namespace firn {

struct OpenedDictionary {
  std::shared_ptr<const PhraseTable> phrases{};
  // Fails if one copy of a piece is damaged. The table can be read, but is not intact.
  Result<void> check{};
};

// State shared by all readers of an open table. Immutable and thread-safe.
struct TableSource {
  TableSource(TableInput input, const table_format::Footer& footer, table_format::Description what,
              std::shared_ptr<BlockCache> where, OpenedDictionary dictionary)
      : cache(std::move(where)),
        reader(std::move(input), footer, *cache, std::move(dictionary.phrases)),
        description(std::move(what)),
        dictionary_check(std::move(dictionary.check)) {}

  std::shared_ptr<BlockCache> cache;
  BlockReader reader;
  table_format::Description description;
  Result<void> dictionary_check;
};

struct TableSections {
  std::shared_ptr<const TableSource> source;
  BloomFilter filter;
  TableIndex index;
  std::string tail;  // The file contents from the filter onward.

  // Approximate size of the filter, index and block slots.
  std::size_t memory_bytes() const {
    return filter.bytes().size() + index.memory_bytes() + index.block_count() * sizeof(BlockSlot);
  }
  // The filter and index as stored, including trailers.
  std::string_view stored() const {
    const table_format::Description& description = source->description;
    return std::string_view(tail).substr(0, description.index.end() - description.filter.offset);
  }
};

// kCorruption names the table and the offset, and kUnsupported the unknown version or feature.
Result<TableSections> ReadTableSections(const TableInput& input,
                                        const std::shared_ptr<BlockCache>& cache);
Result<TableSections> ReadTableSections(FileSystem& files, const std::string& path,
                                        const std::shared_ptr<BlockCache>& cache);

// Reads only the properties.
Result<TableSample> ReadTableSample(const TableInput& input);
// Appends the chunks that the table references in one blob file. Reads only the properties.
Result<void> ReadBlobOrdinals(const TableInput& input, BlobFileId blob_file,
                              std::vector<std::uint32_t>& ordinals);

}  // namespace firn
