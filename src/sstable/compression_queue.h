// SPDX-License-Identifier: Apache-2.0
//
// Compresses the blocks of one file, and hands them back in order. Blocks travel in batches, which
// idle threads of the pool compress while the writer builds the next ones. The writer does whatever
// they leave, so it never waits for a thread to become free. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

#include "env/scheduler.h"
#include "firn/options.h"
#include "firn/result.h"
#include "sstable/compression.h"

namespace firn {

// A block as a file stores it, without its trailer.
struct StoredBlock {
  std::string_view content;
  Codec codec;
  std::uint32_t raw_bytes;
};

struct CompressionHelp {
  Scheduler* scheduler = nullptr;  // If null, the writer compresses each block at once.
  CurrentWork work = [] { return Lane::Work::kLong; };
  std::size_t memory_bytes = 0;              // For queued blocks. One batch may exceed it.
  std::shared_ptr<PackingMemory> packing{};  // May be null.
};

class CompressionQueue {
 public:
  using Sink = std::function<Result<void>(const StoredBlock& block)>;

  // `sink` runs on the writer's thread, within Push and Drain, which return its errors.
  CompressionQueue(const CompressionHelp& help, Sink sink);
  ~CompressionQueue();  // Does not wait for helpers.
  CompressionQueue(const CompressionQueue&) = delete;
  CompressionQueue& operator=(const CompressionQueue&) = delete;

  // Copies a block, given in two parts. It stays raw unless it shrinks by an eighth.
  Result<void> Push(std::string_view start, std::string_view rest, Recipe recipe);
  // Passes all blocks to the sink.
  Result<void> Drain();

  // The stored size of the queued blocks, if they shrink like the earlier ones.
  std::uint64_t estimated_bytes() const;

 private:
  struct Batch;
  class Shared;

  void Submit();
  Result<void> DrainOldest();

  const CompressionHelp help_;
  const Sink sink_;
  const std::shared_ptr<Shared> shared_;
  std::unique_ptr<Batch> open_;
  std::unique_ptr<Batch> spare_;
  std::size_t queued_bytes_ = 0;  // Raw, with the open batch.
  std::uint64_t drained_raw_bytes_ = 0;
  std::uint64_t drained_stored_bytes_ = 0;
};

}  // namespace firn
