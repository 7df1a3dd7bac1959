// SPDX-License-Identifier: Apache-2.0
#include "env/testing/simulated_page_cache.h"

#include <algorithm>
#include <utility>

namespace firn {

namespace {

std::uint64_t PagesBefore(std::uint64_t end) {
  return (end + SimulatedPageCache::kPageBytes - 1) / SimulatedPageCache::kPageBytes;
}

}  // namespace

std::uint64_t SimulatedPageCache::Request(Pages& pages, std::uint64_t offset,
                                          std::uint64_t length) {
  if (length == 0) {
    return 0;
  }
  const std::uint64_t end = PagesBefore(offset + length);
  pages.resize(std::max<std::uint64_t>(pages.size(), end));
  std::uint64_t last = 0;
  for (std::uint64_t page = offset / kPageBytes; page < end; ++page) {
    if (pages[page] <= dropped_in_) {
      pages[page] = round_ + 1;
      counts_.device_bytes += kPageBytes;
    }
    last = std::max(last, pages[page]);
  }
  return last;
}

void SimulatedPageCache::Hint(Pages& pages, std::uint64_t offset, std::uint64_t length) {
  MutexLock lock(mutex_);
  ++counts_.hints;
  Request(pages, offset, length);
}

void SimulatedPageCache::Read(Pages& pages, std::uint64_t offset, std::uint64_t length) {
  MutexLock lock(mutex_);
  if (Request(pages, offset, length) > round_) {
    ++round_;
    ++counts_.rounds;
  }
}

bool SimulatedPageCache::Holds(const Pages& pages, std::uint64_t offset,
                               std::uint64_t length) const {
  MutexLock lock(mutex_);
  for (std::uint64_t page = offset / kPageBytes; page < PagesBefore(offset + length); ++page) {
    if (page >= pages.size() || pages[page] <= dropped_in_ || pages[page] > round_) {
      return false;
    }
  }
  return true;
}

void SimulatedPageCache::Drop() {
  MutexLock lock(mutex_);
  dropped_in_ = ++round_;
}

SimulatedPageCache::Counts SimulatedPageCache::TakeCounts() {
  MutexLock lock(mutex_);
  return std::exchange(counts_, {});
}

}  // namespace firn
