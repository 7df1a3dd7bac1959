// SPDX-License-Identifier: Apache-2.0
#include "sstable/compression_queue.h"

#include <algorithm>
#include <deque>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/mutex.h"
#include "env/thread_calls.h"
#include "sstable/block_format.h"
#include "sstable/block_memory.h"

namespace firn {
namespace {

// Takes LZ4 about 0.1 ms, ten times as long as waking a thread.
constexpr std::size_t kHandoverBytes = std::size_t{64} << 10;
constexpr std::size_t kBatchesMin = 16;  // That fit in the memory.
// With this many at work, the writer keeps them supplied instead of compressing too.
constexpr std::size_t kManyHelpers = 3;

// What one thread needs to compress.
class Workbench {
 public:
  // Replaces the start of `block` by its compressed form, and returns that.
  StoredBlock Compress(std::span<char> block, const Recipe& recipe, PackingMemory* packing) {
    const std::string_view raw(block.data(), block.size());
    if (compressor_ == nullptr) {
      compressor_ = std::make_unique<Compressor>(packing);
    }
    const std::size_t room = raw.size() - (raw.size() + 7) / 8;
    scratch_.resize(std::max(scratch_.size(), room));
    const auto [codec, used] = compressor_->Compress(raw, {scratch_.data(), room}, recipe);
    scratch_.copy(block.data(), used);
    return {codec == Codec::kNone ? raw : raw.substr(0, used), codec,
            static_cast<std::uint32_t>(raw.size())};
  }

 private:
  std::unique_ptr<Compressor> compressor_;
  std::string scratch_;
};

}  // namespace

struct CompressionQueue::Batch {
  struct Item {
    std::size_t start;
    std::size_t end;
    Recipe recipe;
    StoredBlock stored{};
  };
  block_memory::String bytes;
  std::vector<Item> items;
  bool is_compressed = false;
};

// The submitted batches. Helpers keep them alive.
class CompressionQueue::Shared {
 public:
  explicit Shared(std::shared_ptr<PackingMemory> packing) : packing_(std::move(packing)) {}

  struct State {
    std::size_t batches;
    std::size_t compressing;
    bool is_oldest_compressed;
  };
  State state() const {
    MutexLock lock(mutex_);
    return {batches_.size(), compressing_, !batches_.empty() && batches_.front()->is_compressed};
  }

  void Add(std::unique_ptr<Batch> batch) {
    MutexLock lock(mutex_);
    batches_.push_back(std::move(batch));
    ++waiting_;
  }

  // Returns false if no batch is waiting.
  bool CompressNext() {
    Batch* batch = nullptr;
    Workbench bench;
    {
      MutexLock lock(mutex_);
      if (waiting_ == 0) {
        return false;
      }
      batch = batches_[batches_.size() - waiting_--].get();
      ++compressing_;
      if (!benches_.empty()) {
        bench = std::move(benches_.back());
        benches_.pop_back();
      }
    }
    for (Batch::Item& item : batch->items) {
      item.stored = bench.Compress({batch->bytes.data() + item.start, item.end - item.start},
                                   item.recipe, packing_.get());
      posix::OfferCpu();
    }
    MutexLock lock(mutex_);
    benches_.push_back(std::move(bench));
    batch->is_compressed = true;
    --compressing_;
    compressed_.NotifyOne();
    return true;
  }

  // Requires that some thread has begun to compress it. That waits for nothing, so a simulation
  // never gets here before it has ended.
  std::unique_ptr<Batch> TakeOldest() {
    MutexLock lock(mutex_);
    while (!batches_.front()->is_compressed) {
      compressed_.Wait(mutex_);
    }
    std::unique_ptr<Batch> batch = std::move(batches_.front());
    batches_.pop_front();
    return batch;
  }

  void Abandon() {
    MutexLock lock(mutex_);
    waiting_ = 0;
  }

 private:
  const std::shared_ptr<PackingMemory> packing_;
  mutable Mutex mutex_;
  ConditionVariable compressed_;
  std::deque<std::unique_ptr<Batch>> batches_ FIRN_GUARDED_BY(mutex_);
  std::size_t waiting_ FIRN_GUARDED_BY(mutex_) = 0;  // The newest batches.
  std::size_t compressing_ FIRN_GUARDED_BY(mutex_) = 0;
  std::vector<Workbench> benches_ FIRN_GUARDED_BY(mutex_);
};

CompressionQueue::CompressionQueue(const CompressionHelp& help, Sink sink)
    : help_(help), sink_(std::move(sink)), shared_(std::make_shared<Shared>(help.packing)) {}

CompressionQueue::~CompressionQueue() { shared_->Abandon(); }

Result<void> CompressionQueue::Push(std::string_view start, std::string_view rest, Recipe recipe) {
  const std::size_t batch_bytes = std::min(kHandoverBytes, help_.memory_bytes / kBatchesMin);
  const std::size_t bytes = start.size() + rest.size();
  if (open_ == nullptr) {
    open_ = spare_ != nullptr ? std::move(spare_) : std::make_unique<Batch>();
  }
  auto& buffer = open_->bytes;
  buffer.reserve(
      std::max(batch_bytes + batch_bytes / 8, buffer.size() + bytes + block_format::kSlackBytes));
  open_->items.push_back(
      {.start = buffer.size(), .end = buffer.size() + bytes, .recipe = std::move(recipe)});
  buffer.append(start).append(rest);
  queued_bytes_ += bytes;
  if (help_.scheduler == nullptr || help_.scheduler->threads() == 1) {
    return Drain();
  }
  if (buffer.size() + bytes <= batch_bytes) {
    return {};
  }
  Submit();
  const bool is_offered = help_.scheduler->OfferWork(
      help_.work(), [shared = shared_] { return shared->CompressNext(); });
  help_.scheduler->Yield();
  // Each helper has a batch to work on and one to follow.
  for (Shared::State state = shared_->state();
       state.is_oldest_compressed || queued_bytes_ > help_.memory_bytes ||
       state.batches > 2 * (state.compressing + (is_offered ? 1 : 0));
       state = shared_->state()) {
    FIRN_TRY(DrainOldest());
  }
  return {};
}

void CompressionQueue::Submit() {
  if (open_ != nullptr) {
    shared_->Add(std::move(open_));
  }
}

Result<void> CompressionQueue::Drain() {
  Submit();
  while (queued_bytes_ > 0) {
    FIRN_TRY(DrainOldest());
  }
  return {};
}

// Batches begin in order, so if the oldest is not done and any is being compressed, it is.
Result<void> CompressionQueue::DrainOldest() {
  for (Shared::State state = shared_->state(); !state.is_oldest_compressed &&
                                               state.compressing < kManyHelpers &&
                                               shared_->CompressNext();) {
    state = shared_->state();
  }
  spare_ = shared_->TakeOldest();
  queued_bytes_ -= spare_->bytes.size();
  for (const Batch::Item& item : spare_->items) {
    drained_raw_bytes_ += item.stored.raw_bytes;
    drained_stored_bytes_ += item.stored.content.size();
    FIRN_TRY(sink_(item.stored));
  }
  spare_->bytes.clear();
  spare_->items.clear();
  spare_->is_compressed = false;
  return {};
}

std::uint64_t CompressionQueue::estimated_bytes() const {
  return queued_bytes_ == 0
             ? 0
             : queued_bytes_ * (drained_stored_bytes_ + 1) / (drained_raw_bytes_ + 1);
}

}  // namespace firn
