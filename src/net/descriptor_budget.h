// SPDX-License-Identifier: Apache-2.0
//
// Divides the process's file descriptors, so that clients cannot take those that storage and peers
// need. Half of the limit belongs to storage (posix_readable_file.cc). Peers and the node itself
// get fixed shares, and the connections of all other ports the rest. Thread-safe.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>

namespace firn::net {

class DescriptorPool {
 public:
  explicit DescriptorPool(std::size_t size) : free_(size) {}

  // Returns false if none is free.
  bool TryAcquire();
  void Release() { ++free_; }

 private:
  std::atomic<std::size_t> free_;
};

// A port's connections take their descriptors from these pools, in this order. If all are null,
// there is no limit.
struct PortDescriptors {
  std::shared_ptr<DescriptorPool> own{};     // Other ports cannot lock this one out.
  std::shared_ptr<DescriptorPool> common{};  // Shared by all ports.
  std::shared_ptr<DescriptorPool> spare{};   // For health probes and metrics only.
};

class DescriptorBudget {
 public:
  // `limit` is the process's limit on open files. At most `ports` ports ask for a share.
  DescriptorBudget(std::size_t limit, std::size_t ports);

  // The most event loops that each of the two gRPC ports may have at this limit.
  static std::size_t LoopsMax(std::size_t limit);

  // For incoming and outgoing connections together.
  std::size_t for_peers() const { return for_peers_; }
  // The most connections that one port can have, without spares.
  std::size_t port_capacity() const { return own_size_ + common_size_; }

  PortDescriptors ForPort() const;
  // For a port that serves health probes or metrics.
  PortDescriptors ForPortWithSpares() const;

 private:
  std::size_t for_peers_ = 0;
  std::size_t own_size_ = 0;
  std::size_t spare_size_ = 0;
  std::size_t common_size_ = 0;
  std::shared_ptr<DescriptorPool> common_;
};

}  // namespace firn::net
