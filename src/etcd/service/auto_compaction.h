// SPDX-License-Identifier: Apache-2.0
//
// Compacts the store of etcd's API without being asked: keeps the last so many revisions, or those
// of the last so much time. The leader does it for all. One thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <optional>

namespace firn::server {

// How much of the past is kept; neither: all of it.
struct EtcdRetention {
  std::uint64_t revisions = 0;
  std::chrono::milliseconds time{0};
};

class AutoCompaction {
 public:
  explicit AutoCompaction(const EtcdRetention& retention) : retention_(retention) {}

  // To be called now and then with the store's revision, and with that up to which it is compacted.
  // Returns up to which revision it may be compacted now.
  std::optional<std::uint64_t> Next(std::chrono::nanoseconds now, std::uint64_t revision,
                                    std::int64_t compacted);

 private:
  struct Moment {
    std::chrono::nanoseconds at{0};
    std::uint64_t revision = 0;
  };

  const EtcdRetention retention_;
  std::deque<Moment> sequences_;  // So many in the time that is kept.
};

}  // namespace firn::server
