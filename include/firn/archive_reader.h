// SPDX-License-Identifier: Apache-2.0
//
// A reader (firn/reader.h) that follows a database through its archive, on any machine. It
// downloads the log, and of the tables only the blocks that it reads.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

#include "firn/object_store.h"
#include "firn/reader.h"

#pragma GCC visibility push(default)
namespace firn {

struct ArchiveReaderOptions {
  // As in ReaderOptions. Each poll makes two requests.
  std::chrono::milliseconds poll_interval{1000};
  MergeOperators merge_operators{};

  // Where downloaded blocks, filters and indexes are kept. Any number of readers may name the same
  // directory; each uses a subdirectory. If empty, they are kept in memory, beyond its budget.
  std::string cache_directory{};
  std::uint64_t cache_bytes = std::uint64_t{64} << 20;  // At least 1 MiB.
};

// The reader sees what a restore would. Its lag and CatchUp refer to the archive, so the writer's
// ArchiveStatus::lag comes on top. Reads and CatchUp return kUnavailable while the store fails, and
// CatchUp returns kNotFound once a copy with another history has taken the archive over. A snapshot
// or iterator stays readable for the archive's retention.
[[gnu::abi_tag("v3")]] Result<Reader> OpenArchiveReader(
    const std::shared_ptr<ObjectStore>& store, const Options& options = {},
    const ArchiveReaderOptions& reader_options = {});

}  // namespace firn
#pragma GCC visibility pop
