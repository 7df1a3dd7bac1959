// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/auto_compaction.h"

#include <algorithm>

namespace firn::server {
namespace {

// Each compaction covers at least 1/kParts of the retention, which keeps compactions rare.
constexpr std::uint64_t kParts = 10;

}  // namespace

std::optional<std::uint64_t> AutoCompaction::Next(std::chrono::nanoseconds now,
                                                  std::uint64_t revision, std::int64_t compacted) {
  const auto done = static_cast<std::uint64_t>(std::max<std::int64_t>(compacted, 0));
  if (retention_.revisions != 0) {
    const std::uint64_t kept = retention_.revisions;
    const std::uint64_t part = std::max<std::uint64_t>(kept / kParts, 1);
    return revision > kept && revision - kept >= done + part ? std::optional(revision - kept)
                                                             : std::nullopt;
  }
  if (retention_.time.count() == 0) {
    return std::nullopt;
  }
  if (samples_.empty() || now - samples_.back().at >= retention_.time / kParts) {
    samples_.push_back({.at = now, .revision = revision});
  }
  std::optional<std::uint64_t> old;
  while (now - samples_.front().at >= retention_.time) {
    old = samples_.front().revision;
    samples_.pop_front();
  }
  return old && *old > done && *old > 1 ? old : std::nullopt;
}

}  // namespace firn::server
