// SPDX-License-Identifier: Apache-2.0
//
// Reads one separated value from its blob file. A value of several chunks is cached as one block in
// the slot of its first chunk, so that a hit copies nothing. Not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "base/read_context.h"
#include "db/version/table_file.h"
#include "firn/result.h"
#include "format/blob_reference.h"

namespace firn {

class BlobValue {
 public:
  // `file` must outlive the object.
  BlobValue(const TableFile& file, const BlobReference& reference)
      : file_(file), reference_(reference) {}

  // The result is valid like one from Table::Find. Fails with kCorruption or kIo. Can suspend at
  // the first chunk only, after it has requested the following ones.
  Result<std::string_view> Load(ReadContext& read_context);
  // Like Load, for one chunk. Caches nothing.
  Result<std::string_view> LoadChunk(std::uint32_t index, ReadContext& read_context) const;
  // Asks the device for the uncached chunks in [first, end) that the value has, without waiting.
  // Stops early if the file is not open or its index is on disk. Do not call under an EpochGuard.
  void RequestChunks(std::uint32_t first, std::uint32_t end, bool fill_cache);

 private:
  // For the first chunk, the cache returns the whole value.
  Result<std::string_view> Find(std::uint32_t index, ReadContext& read_context) const;
  Result<std::string_view> Join(std::string_view first, bool fill_cache, ReadContext& read_context);
  Result<void> ReadRest(bool fill_cache, ReadContext& read_context,
                        const std::function<void(std::string_view)>& append);

  const TableFile& file_;
  const BlobReference reference_;
  std::uint32_t requested_ = 0;  // Chunks before this one need no request.
};

}  // namespace firn
