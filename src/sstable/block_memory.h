// SPDX-License-Identifier: Apache-2.0
//
// The allocator for cached blocks and similarly sized table I/O buffers. A cache that churns for
// months must not use more memory than it accounts for, and lookups should avoid TLB misses. Blocks
// of all sizes share one heap, so a miss reuses the memory that it evicts. A large heap uses huge
// pages. While more than a sixth of the memory is free, free pages are returned to the OS. Memory
// that a cache will reuse is exempt, because readers would stall while the OS zeroes it again.
//
// malloc has no such bound: with block sizes changing every second, a 200 MiB cache used 1.32 times
// its capacity.
//
// The allocator is process-wide, since blocks may outlive their cache. Thread-safe. Sanitizer
// builds use malloc so that every block is tracked.
#pragma once

#include <cstddef>
#include <string>
#include <utility>

namespace firn::block_memory {

// Returns uninitialized memory aligned to 64 bytes. Aborts if out of memory.
void* Allocate(std::size_t bytes);
// `bytes` must match the size passed to Allocate.
void Free(void* memory, std::size_t bytes);
// The same with a mapping of its own, whose pages take memory only once they are written.
void* AllocateSparse(std::size_t bytes);
void FreeSparse(void* memory, std::size_t bytes);

// Raise or lower the total memory retained for caches, which tracks their peak usage. Any excess is
// released by a later Free, by allocations that grow the heap, or by Trim.
void Keep(std::size_t bytes);
void ReduceRetained(std::size_t bytes);
// Returns excess free memory to the OS.
void Trim();

// Prefaults 2 MiB of huge pages for future allocations, unless memory is already free. Blocks, so
// call it on a background thread.
void Prepare();

// The size actually allocated: `bytes` plus at most a sixteenth, 64 bytes or a page.
std::size_t Footprint(std::size_t bytes);

struct Usage {
  std::size_t live_bytes = 0;  // Total footprint of live allocations.
  std::size_t free_bytes = 0;  // Held but unused; excludes pages returned to the OS.
};
Usage CurrentUsage();

// For large, short-lived vectors. Their memory can serve blocks next, whereas malloc would cache
// it for the freeing thread.
template <typename T>
struct Allocator {
  using value_type = T;

  Allocator() = default;
  template <typename Other>
  Allocator(const Allocator<Other>&) {}

  T* allocate(std::size_t count) {
    return static_cast<T*>(block_memory::Allocate(count * sizeof(T)));
  }
  void deallocate(T* memory, std::size_t count) { block_memory::Free(memory, count * sizeof(T)); }
  friend bool operator==(const Allocator&, const Allocator&) = default;
};

using String = std::basic_string<char, std::char_traits<char>, Allocator<char>>;

// A reusable buffer that is overwritten on each use. Not thread-safe.
class Buffer {
 public:
  Buffer() = default;
  ~Buffer() { Release(); }
  Buffer(Buffer&& other) noexcept
      : bytes_(std::exchange(other.bytes_, nullptr)), size_(std::exchange(other.size_, 0)) {}
  Buffer& operator=(Buffer&& other) noexcept {
    std::swap(bytes_, other.bytes_);
    std::swap(size_, other.size_);
    return *this;
  }

  // Returns space for `bytes` and may discard the contents. An oversized buffer shrinks.
  char* MakeRoom(std::size_t bytes) {
    if (bytes > size_ || bytes < size_ / 4) {
      Release();
      bytes_ = static_cast<char*>(Allocate(bytes));
      size_ = bytes;
    }
    return bytes_;
  }
  const char* data() const { return bytes_; }

 private:
  void Release() {
    if (bytes_ != nullptr) {
      Free(bytes_, size_);
      bytes_ = nullptr;
      size_ = 0;
    }
  }

  char* bytes_ = nullptr;
  std::size_t size_ = 0;
};

}  // namespace firn::block_memory
