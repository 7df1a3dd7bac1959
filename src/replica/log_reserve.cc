// SPDX-License-Identifier: Apache-2.0
#include "replica/log_reserve.h"

#include <cstdint>
#include <utility>

namespace firn {
namespace {

// The smallest segment, and room for the small files that a start writes.
constexpr std::uint64_t kLogReserveFileBytes = (1 << 20) + (64 << 10);

}  // namespace

LogReserve::LogReserve(FileSystem& files, std::string directory, std::size_t count)
    : files_(files), directory_(std::move(directory)), count_(count) {
  for (; held_ < count_; ++held_) {
    const auto file = files_.OpenReadable(PathOf(held_));
    if (!file || (*file)->Size().value_or(0) < kLogReserveFileBytes) {
      break;
    }
  }
}

std::string LogReserve::PathOf(std::size_t index) const {
  return JoinPath(directory_, "RESERVE-" + std::to_string(index));
}

void LogReserve::Refill() {
  while (!is_complete() && files_.FreeBytes(directory_).value_or(0) >= 2 * kLogReserveFileBytes) {
    static_cast<void>(files_.Delete(PathOf(held_)));  // A crash may have left it short.
    if (!files_.CreateLog(PathOf(held_), kLogReserveFileBytes, WalAppend::kWrite)) {
      return;
    }
    ++held_;
  }
}

bool LogReserve::ReleaseOne() {
  if (held_ == 0) {
    return false;
  }
  static_cast<void>(files_.Delete(PathOf(--held_)));
  return true;
}

}  // namespace firn
