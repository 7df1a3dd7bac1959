// SPDX-License-Identifier: Apache-2.0
//
// Finds the peak of the disk space that a directory takes, as `du` counts it. A thread samples it,
// because the peak comes while the writer is stalled.
#pragma once

#include <sys/stat.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <string>
#include <thread>

namespace firn::bench {

class DirectoryMeter {
 public:
  explicit DirectoryMeter(const std::string& directory)
      : thread_([this, directory] {
          while (!is_stopping_) {
            peak_bytes_ = std::max(peak_bytes(), AllocatedBytes(directory));
            std::this_thread::sleep_for(std::chrono::milliseconds(10));
          }
        }) {}
  ~DirectoryMeter() {
    is_stopping_ = true;
    thread_.join();
  }
  DirectoryMeter(const DirectoryMeter&) = delete;
  DirectoryMeter& operator=(const DirectoryMeter&) = delete;

  std::uint64_t peak_bytes() const { return peak_bytes_; }

 private:
  static std::uint64_t AllocatedBytes(const std::string& directory) {
    constexpr std::uint64_t kStatBlockBytes = 512;
    std::uint64_t bytes = 0;
    for (const auto& file : std::filesystem::directory_iterator(directory)) {
      if (struct stat about{}; ::stat(file.path().c_str(), &about) == 0) {
        bytes += static_cast<std::uint64_t>(about.st_blocks) * kStatBlockBytes;
      }
    }
    return bytes;
  }

  std::atomic<bool> is_stopping_{false};
  std::atomic<std::uint64_t> peak_bytes_{0};
  std::thread thread_;
};

}  // namespace firn::bench
