// SPDX-License-Identifier: Apache-2.0
//
// A node's measurements of client calls. Each method has one CallMetrics, to which the transport
// adds each call once; all pages derive their counts from those. Thread-safe, and lock-free for
// calls.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/histogram.h"
#include "base/mutex.h"
#include "base/striped.h"
#include "rpc/call_metrics.h"
#include "server/service/method.h"
#include "server/status/activity_tracker.h"
#include "server/status/latency_diagnosis.h"
#include "server/usage/load_sampler.h"

namespace firn::server {

class CallCounts {
 public:
  // The arguments must outlive this object.
  CallCounts(const Clock& clock, NodeTimings& timings) : clock_(clock), timings_(timings) {}

  // Returns the counters of a method that is about to be served.
  rpc::CallMetrics& Add(const Method& method) FIRN_EXCLUDES(mutex_);

  std::chrono::nanoseconds Now() const { return clock_.Now(); }
  // Records a unary call's latency. Failed calls are included, so that timeouts show in the p99.
  void RecordLatency(RequestGroup group, std::chrono::nanoseconds latency);
  // Records the latency of a unary gRPC call that succeeded, for the latency diagnosis.
  void RecordSuccess(RequestGroup group, std::chrono::nanoseconds latency);

  // A gRPC call holds one from its request until its response has been sent.
  class InFlight {
   public:
    explicit InFlight(CallCounts& counts) : stripe_(counts.in_flight_.OfThisThread()) {
      stripe_.fetch_add(1, std::memory_order_relaxed);
    }
    ~InFlight() { stripe_.fetch_sub(1, std::memory_order_relaxed); }
    InFlight(const InFlight&) = delete;
    InFlight& operator=(const InFlight&) = delete;

   private:
    std::atomic<std::int64_t>& stripe_;
  };
  std::int64_t in_flight() const;

  LoadSampler& load() { return load_; }

  // Returns the totals of each group of requests, always in the same order.
  std::vector<OperationTotals> ByGroup() const FIRN_EXCLUDES(mutex_);
  // Returns the nonzero counts of ended calls, keyed by method and status name.
  std::map<std::pair<std::string, std::string>, std::uint64_t> All() const FIRN_EXCLUDES(mutex_);

 private:
  static constexpr std::size_t kGroupCount = static_cast<std::size_t>(RequestGroup::kOther) + 1;
  // In microseconds.
  static constexpr std::array<std::uint64_t, 20> kLatencyBounds = {
      20,     50,     100,    200,    400,     700,     1'000,   2'000,     4'000,     7'000,
      10'000, 20'000, 40'000, 70'000, 150'000, 300'000, 600'000, 1'500'000, 4'000'000, 10'000'000};
  struct Latencies {
    Histogram histogram{kLatencyBounds};
  };
  struct MethodCounts {
    MethodCounts(const Method& method, const Clock& clock)
        : metrics(clock), name(method.name()), group(method.group) {}

    rpc::CallMetrics metrics;
    const std::string_view name;
    const RequestGroup group;
  };

  const Clock& clock_;
  NodeTimings& timings_;
  Striped<std::atomic<std::int64_t>> in_flight_;
  std::array<Latencies, kGroupCount> latencies_;
  LoadSampler load_{clock_};
  mutable Mutex mutex_;
  std::deque<MethodCounts> methods_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::server
