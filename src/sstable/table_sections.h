// SPDX-License-Identifier: Apache-2.0
//
// The first step of opening a table: footer, properties, filter and index, read and checked. What
// of them stays in memory is decided after it: all (table.h), or a summary (partitioned_table.h).
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "env/file_system.h"
#include "firn/result.h"
#include "sstable/block_cache.h"
#include "sstable/block_reader.h"
#include "sstable/bloom_filter.h"
#include "sstable/table_format.h"
#include "sstable/table_index.h"

namespace firn {

// What all readers of one open table share. Immutable, so thread-safe.
struct TableSource {
  TableSource(std::string name, std::unique_ptr<ReadableFile> file, std::uint64_t table_id,
              table_format::Description what, std::shared_ptr<BlockCache> where)
      : reader(std::move(name), std::move(file), table_id, where->counters()),
        description(std::move(what)),
        cache(std::move(where)) {}

  BlockReader reader;
  table_format::Description description;
  std::shared_ptr<BlockCache> cache;
};

struct TableSections {
  std::shared_ptr<const TableSource> source;
  BloomFilter filter;
  TableIndex index;
  std::string tail;  // Of the file, from the filter on.

  // Of filter and index with the slots of its blocks, about.
  std::size_t memory_bytes() const {
    return filter.bytes().size() + index.memory_bytes() + index.block_count() * sizeof(BlockSlot);
  }
  // Filter and index as they stand in the file, trailers included.
  std::string_view stored() const {
    const table_format::Description& description = source->description;
    return std::string_view(tail).substr(0, description.index.end() - description.filter.offset);
  }
};

// The last part of `path` is the table's name in messages. kCorruption names the file and the
// offset, kUnsupported the version or feature that is unknown.
Result<TableSections> ReadTableSections(FileSystem& files, const std::string& path,
                                        std::shared_ptr<BlockCache> cache);

}  // namespace firn
