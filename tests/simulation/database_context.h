// SPDX-License-Identifier: Apache-2.0
// What the clients of transactions and the followers of changes share.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "replica/cluster_testing.h"
#include "replica/state/store_view.h"
#include "simulation/clock_monitor.h"
#include "simulation/transaction_history.h"

namespace firn::simulation {

inline constexpr std::chrono::milliseconds kKeepChangesFor{1'000};

class Balancer;

struct DatabaseContext {
  // Returns null if the drawn node cannot serve.
  TestReplica* DrawNode(Random& random) const;
  Result<KeyspaceNames> KeyspacesIn(const StoreView& view);
  // Reports a violation unless a fault explains the error.
  void NoteFailedRead(TestReplica& node, const StoreView& view, const Error& error) const;
  void CountIf(bool has_happened, const char* event) {
    if (has_happened) {
      ++counts[event];
    }
  }

  TestCluster& cluster;
  const ClockMonitor& clocks;
  std::function<void(const std::string&)> violation;
  std::function<void(const Outcome&)> on_acknowledged{};
  Balancer* balancer = nullptr;
  bool must_enable_changes = false;
  TransactionHistory history{};
  std::map<std::string, std::uint64_t> counts{};
};

Result<SeenSpan> ReadSpan(const StoreView& view, const Span& span, const SpanScan& scan = {});

}  // namespace firn::simulation
