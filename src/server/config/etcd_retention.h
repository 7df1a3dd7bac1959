// SPDX-License-Identifier: Apache-2.0
//
// How much of the etcd history to retain.
#pragma once

#include <chrono>
#include <cstdint>

namespace firn::server {

// If both are zero, all of it.
struct EtcdRetention {
  std::uint64_t revisions = 0;
  std::chrono::milliseconds time{0};
};

}  // namespace firn::server
