// SPDX-License-Identifier: Apache-2.0
//
// Measures resident memory from /proc/self/statm. This includes all anonymous pages, even those
// idle in an allocator, and mapped file pages. The log's mapped pages are dirty and cannot be
// dropped, so they must count. The rest is program text, which tests exclude by warming up before
// the baseline. Files read without a mapping do not count. Thread-safe; a sample costs about a
// microsecond.
#pragma once

#include <fcntl.h>
#include <malloc.h>
#include <unistd.h>

#include <charconv>
#include <cstddef>
#include <fstream>
#include <string>
#include <string_view>

#include "base/check.h"

namespace firn {

class ResidentMemory {
 public:
  ResidentMemory() : descriptor_(::open("/proc/self/statm", O_RDONLY | O_CLOEXEC)) {
    FIRN_CHECK(descriptor_ >= 0);
  }
  ~ResidentMemory() { ::close(descriptor_); }
  ResidentMemory(const ResidentMemory&) = delete;
  ResidentMemory& operator=(const ResidentMemory&) = delete;

  // Returns the peak since ResetPeakRss. Much slower than Bytes.
  static std::size_t Peak() {
    std::ifstream status("/proc/self/status");
    for (std::string line; std::getline(status, line);) {
      if (line.starts_with("VmHWM:")) {
        return std::stoull(line.substr(6)) << 10;
      }
    }
    FIRN_CHECK(false);
  }
  // Returns the allocator's idle pages to the system. musl does so by itself.
  static void TrimHeap() {
#if defined(__GLIBC__)
    ::malloc_trim(0);
#endif
  }
  static void ResetPeakRss() {
    std::ofstream file("/proc/self/clear_refs");
    file << "5" << std::flush;
    FIRN_CHECK(file.good());
  }

  std::size_t Bytes() const {
    char text[128];
    const ssize_t length = ::pread(descriptor_, text, sizeof(text), 0);
    FIRN_CHECK(length > 0);
    const std::string_view fields(text, static_cast<std::size_t>(length));
    const std::string_view second = fields.substr(fields.find(' ') + 1);
    std::size_t pages = 0;
    const auto parsed = std::from_chars(second.data(), second.data() + second.size(), pages);
    FIRN_CHECK(parsed.ec == std::errc());
    return pages * static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
  }

 private:
  const int descriptor_;
};

}  // namespace firn
