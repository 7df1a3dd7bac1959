// SPDX-License-Identifier: Apache-2.0
#include "replica/accepted_commands.h"

#include <algorithm>
#include <cstddef>

namespace firn {
namespace {

constexpr std::size_t kNumbersPerWindowMax = 16 << 10;
constexpr std::size_t kFullWindowsMax = 64;
constexpr std::size_t kRememberedRunsMax = 4096;

}  // namespace

AcceptedCommands::Verdict AcceptedCommands::Classify(const ForwardId& id) const {
  const auto window = std::ranges::find(windows_, id.boot, &Window::boot);
  if (window == windows_.end()) {
    return Verdict::kNew;
  }
  if (id.number < window->floor) {
    return Verdict::kTooOld;
  }
  return window->numbers.contains(id.number) ? Verdict::kAccepted : Verdict::kNew;
}

void AcceptedCommands::RecordAccepted(const ForwardId& id) {
  if (const auto found = std::ranges::find(windows_, id.boot, &Window::boot);
      found != windows_.end()) {
    windows_.splice(windows_.begin(), windows_, found);
  } else {
    windows_.push_front({.boot = id.boot});
    RetireSilentRuns();
  }
  Window& window = windows_.front();
  window.numbers.insert(id.number);
  if (window.numbers.size() > kNumbersPerWindowMax) {
    window.floor = *window.numbers.begin() + 1;
    window.numbers.erase(window.numbers.begin());
  }
}

void AcceptedCommands::RetireSilentRuns() {
  if (windows_.size() > kRememberedRunsMax) {
    windows_.pop_back();
  }
  std::size_t rank = 0;
  for (Window& window : windows_) {
    if (++rank > kFullWindowsMax && !window.numbers.empty()) {
      window.floor = *window.numbers.rbegin() + 1;
      window.numbers.clear();
    }
  }
}

}  // namespace firn
