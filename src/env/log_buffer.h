// SPDX-License-Identifier: Apache-2.0
//
// The memory from which a log segment writes its records with pwrite. It is mapped, because malloc
// would retain one buffer for each writing thread. The process keeps one spare buffer for the next
// segment, whose first large records would otherwise fault on every page. Not thread-safe.
#pragma once

#include <sys/mman.h>

#include <algorithm>
#include <atomic>
#include <bit>
#include <cstddef>
#include <span>

#include "base/page.h"
#include "base/page_advice.h"

namespace firn::posix {

class LogBuffer {
 public:
  LogBuffer() = default;
  ~LogBuffer() { Release(); }
  LogBuffer(const LogBuffer&) = delete;
  LogBuffer& operator=(const LogBuffer&) = delete;

  // May discard the content.
  void Reserve(std::size_t length) {
    if (length <= memory_.size()) [[likely]] {
      return;
    }
    Release();
    const std::size_t bytes = std::bit_ceil(std::max(length, kUsualBytes));
    char* memory = bytes == kUsualBytes ? Spare().exchange(nullptr) : nullptr;
    if (memory == nullptr) {
      memory = MapAligned(bytes);
      PreferSmallPages(memory, bytes);
    }
    memory_ = {memory, bytes};
  }
  char* data() const { return memory_.data(); }

 private:
  // Only the pages that records have touched are resident.
  static constexpr std::size_t kUsualBytes = std::size_t{1} << 20;

  static std::atomic<char*>& Spare() {
    static std::atomic<char*> spare{nullptr};
    return spare;
  }
  void Release() {
    if (char* const unused = memory_.size() == kUsualBytes ? Spare().exchange(data()) : data()) {
      ::munmap(unused, memory_.size());
    }
  }

  std::span<char> memory_;
};

}  // namespace firn::posix
