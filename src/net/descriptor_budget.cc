// SPDX-License-Identifier: Apache-2.0
#include "net/descriptor_budget.h"

#include <algorithm>

namespace firn::net {
namespace {

// For listeners, event loops, certificates and backups.
std::size_t NodeShareOf(std::size_t limit) { return std::min<std::size_t>(256, limit / 16); }

}  // namespace

bool DescriptorPool::TryAcquire() {
  std::size_t free = free_;
  while (free > 0 && !free_.compare_exchange_weak(free, free - 1)) {
  }
  return free > 0;
}

DescriptorBudget::DescriptorBudget(std::size_t limit, std::size_t ports) {
  constexpr std::size_t kForPeersMax = 160;
  constexpr std::size_t kPerPortMax = 64;
  for_peers_ = std::min(kForPeersMax, limit / 8);
  const std::size_t for_ports = limit / 2 - for_peers_ - NodeShareOf(limit);
  own_size_ = std::clamp<std::size_t>(for_ports / 8 / ports, 1, kPerPortMax);
  spare_size_ = std::clamp<std::size_t>(for_ports / 16 / ports, 1, kPerPortMax);
  common_size_ = for_ports - std::min(for_ports, ports * (own_size_ + spare_size_));
  common_ = std::make_shared<DescriptorPool>(common_size_);
}

// A loop takes two descriptors, and the loops of both ports get half of the node's share.
std::size_t DescriptorBudget::LoopsMax(std::size_t limit) {
  return std::max<std::size_t>(1, NodeShareOf(limit) / 8);
}

PortDescriptors DescriptorBudget::ForPort() const {
  return {.own = std::make_shared<DescriptorPool>(own_size_), .common = common_};
}

PortDescriptors DescriptorBudget::ForPortWithSpares() const {
  PortDescriptors descriptors = ForPort();
  descriptors.spare = std::make_shared<DescriptorPool>(spare_size_);
  return descriptors;
}

}  // namespace firn::net
