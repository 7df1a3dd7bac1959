// SPDX-License-Identifier: Apache-2.0
#include "server/usage/load_sampler.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/random.h"

namespace firn::server {
namespace {

// At least 1, so that a threshold of 1 keeps every event.
double WeightOf(const LoadAmount& amount) {
  constexpr double kBytesPerRequest = 1'024;
  constexpr double kSecondsPerRequest = 0.01;
  return 1 + (amount.bytes_in + amount.bytes_out) / kBytesPerRequest +
         amount.seconds / kSecondsPerRequest;
}

void Truncate(std::string& name) {
  if (name.size() > LoadSampler::kNameBytesMax) {
    name.resize(LoadSampler::kNameBytesMax);
    name.shrink_to_fit();
  }
}

}  // namespace

// The numbers need only be independent of the requests, so all threads may draw the same ones.
std::optional<double> LoadSampler::Draw(const LoadAmount& amount) const {
  static constinit thread_local std::uint64_t state = 0;
  const double threshold = threshold_.load(std::memory_order_relaxed);
  const double uniform = static_cast<double>((SplitMix64(state) >> 11) + 1) * 0x1p-53;
  const double priority = WeightOf(amount) / uniform;
  return threshold > 0 && priority >= threshold ? std::optional(priority) : std::nullopt;
}

void LoadSampler::Keep(LoadEvent event, double priority) {
  Truncate(event.source.key);
  Truncate(event.source.keyspace);
  Truncate(event.source.user);
  const MutexLock lock(mutex_);
  if (windows_.empty() || priority < windows_.back().threshold) {
    return;
  }
  Window& window = windows_.back();
  window.kept.push_back({std::move(event), priority, clock_.Now()});
  while (window.kept.size() > kEventsPerWindow) {
    window.threshold *= 2;
    std::erase_if(window.kept, [&](const Kept& kept) { return kept.priority < window.threshold; });
    threshold_.store(window.threshold, std::memory_order_relaxed);
  }
}

LoadSampler::Report LoadSampler::Read(std::chrono::nanoseconds since) {
  const MutexLock lock(mutex_);
  const std::chrono::nanoseconds now = clock_.Now();
  ticks_since_read_ = 0;
  if (windows_.empty()) {
    windows_.push_back({.start = now});
    threshold_.store(1, std::memory_order_relaxed);
  }
  since = std::clamp(since, windows_.front().start, now);
  Report report{.until = now, .duration = now - since};
  for (const Window& window : windows_) {
    for (const Kept& kept : window.kept) {
      if (kept.time > since) {
        LoadAmount& amount = report.events.emplace_back(kept.event).amount;
        const double scale = std::max(1.0, window.threshold / WeightOf(amount));
        amount = {amount.requests * scale, amount.bytes_in * scale, amount.bytes_out * scale,
                  amount.seconds * scale};
      }
    }
  }
  return report;
}

// The next window starts at the threshold that would have filled half of the last one.
void LoadSampler::Tick() {
  const MutexLock lock(mutex_);
  if (windows_.empty() || ++ticks_since_read_ > kWindows) {
    windows_.clear();
    threshold_.store(0, std::memory_order_relaxed);
    return;
  }
  const Window& last = windows_.back();
  const double threshold = std::max(
      1.0, last.threshold * 2 * static_cast<double>(last.kept.size()) / double{kEventsPerWindow});
  windows_.push_back({.start = clock_.Now(), .threshold = threshold});
  threshold_.store(threshold, std::memory_order_relaxed);
  if (windows_.size() > kWindows) {
    windows_.pop_front();
  }
}

}  // namespace firn::server
