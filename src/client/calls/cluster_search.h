// SPDX-License-Identifier: Apache-2.0
//
// Decides, within one call, whether another cluster has replaced the client's, as after a restore.
// The replacement must answer at an address that the user has named, it must not be provably
// unrelated, and no known address may lead to the old cluster. Any other foreign node has merely
// taken over an address. Not thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "client/calls/error_detail.h"

namespace firn::client {

// Only two reports are proof. A cluster of an earlier release reports no origin (0), and neither
// does one that was restored from its backup.
constexpr bool AreUnrelated(std::uint64_t origin, std::uint64_t other) {
  return origin != 0 && other != 0 && origin != other;
}

class ClusterSearch {
 public:
  // The search starts here, because members that were unreachable earlier may have returned.
  void OnForeignNode(const std::string& address, const ErrorDetail& refusal, bool may_replace) {
    if (may_replace && cluster_id_ == 0) {
      cluster_id_ = refusal.foreign_cluster;
      origin_id_ = refusal.foreign_origin;
      address_ = address;
    }
    OnUnreachable(address);
  }
  void OnUnreachable(const std::string& address) {
    if (cluster_id_ != 0) {
      excluded_.insert(address);
    }
  }

  // Returns an address that may still lead to the old cluster, or null.
  const std::string* NextOf(const std::vector<std::string>& addresses) const {
    const auto found = std::ranges::find_if(
        addresses, [this](const std::string& each) { return !excluded_.contains(each); });
    return found == addresses.end() ? nullptr : &*found;
  }

  // The possible replacement. Its id is 0 if there is none.
  std::uint64_t cluster_id() const { return cluster_id_; }
  std::uint64_t origin_id() const { return origin_id_; }
  const std::string& address() const { return address_; }

 private:
  std::uint64_t cluster_id_ = 0;
  std::uint64_t origin_id_ = 0;
  std::string address_;
  std::set<std::string> excluded_;
};

}  // namespace firn::client
