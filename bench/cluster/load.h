// SPDX-License-Identifier: Apache-2.0
//
// Load generators for the cluster benchmark: unary requests (Load) and watches (WatchLoad).
#pragma once

#include <grpcpp/completion_queue.h>
#include <grpcpp/generic/generic_stub.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "firn/result.h"
#include "histogram.h"
#include "key_chooser.h"
#include "wire.h"

namespace firn::bench {

// --- Request load.
//
// Each thread owns its completion queue, connections and statistics, so it takes no lock between
// requests. In a closed loop, each response triggers the next request. In an open loop, requests
// are scheduled at a fixed rate in 1 ms ticks, and latency counts from the scheduled time to avoid
// coordinated omission.
//
// Non-OK responses count as errors by status, not as operations. A Load runs once and is not
// thread-safe.

enum class Operation : std::uint8_t {
  kPut,
  kGet,
  kBatch,
  kMixed,  // Half puts, half gets.
  kUpdate,
  kList
};
inline constexpr std::size_t kPageKeys = 500;  // Page size of kList.

struct LoadPlan {
  Operation operation = Operation::kPut;
  Distribution distribution = Distribution::kUniform;
  std::uint64_t keys = 100'000;
  std::size_t key_bytes = 16;
  std::size_t value_bytes = 100;
  std::size_t batch = 100;  // Puts per batch; at most `keys`.
  std::size_t in_flight = 64;
  std::size_t connections = 8;
  std::size_t threads = 1;
  double rate = 0;  // Requests per second; 0 means closed loop.
  // Fill the store: write each key once, in order and in batches, then stop.
  bool fills = false;
  std::chrono::milliseconds timeout{10'000};
  // Requests wait for their connection, instead of failing when it is down.
  bool awaits_connection = false;
  std::uint64_t seed = 1;
};

struct LoadFigures {
  Histogram latencies;                          // Successful operations only.
  std::map<std::string, std::uint64_t> errors;  // By status name.
  std::uint64_t missing = 0;                    // Gets that found nothing.
};

class Load {
 public:
  // `wire` must outlive the load. Connections are assigned to addresses round robin.
  Load(const LoadPlan& plan, const Wire& wire, const std::vector<std::string>& addresses);
  // Calls Stop.
  ~Load();
  Load(const Load&) = delete;
  Load& operator=(const Load&) = delete;

  // Waits until all connections are established. Returns false on timeout.
  bool Connect(std::chrono::milliseconds patience);
  void Start();
  // Starts recording responses.
  void BeginCounting() { counts_.store(true, std::memory_order_relaxed); }
  void EndCounting() { counts_.store(false, std::memory_order_relaxed); }
  // Operations that were counted so far.
  std::uint64_t counted() const { return counted_.load(std::memory_order_relaxed); }
  // Returns true once a fill has finished.
  bool is_done() const { return running_.load(std::memory_order_acquire) == 0; }

  // Starts timing until the first success of a request sent after this call.
  void Mark();
  // Returns the time from Mark to that success, if there has been one.
  std::optional<std::chrono::nanoseconds> FirstSuccessAfterMark() const;

  // Cancels in-flight requests and joins the threads.
  void Stop();
  // Call after Stop.
  LoadFigures figures() const;

 private:
  class Driver;
  static constexpr std::int64_t kNever = INT64_MAX;

  void NoteSuccess(std::int64_t sent_ns, std::int64_t now_ns);

  const LoadPlan plan_;
  const Wire& wire_;
  const std::string value_;
  std::atomic<bool> stops_{false};
  std::atomic<bool> counts_{false};
  std::atomic<std::uint64_t> counted_{0};
  std::atomic<std::uint64_t> next_fill_{0};
  std::atomic<std::size_t> running_{0};
  std::atomic<std::int64_t> mark_ns_{kNever};
  std::atomic<std::int64_t> success_ns_{0};  // 0: none after the mark.
  std::vector<std::unique_ptr<Driver>> drivers_;
  std::vector<std::jthread> threads_;
};

// --- Watch load.
//
// Many etcd watchers of one key, multiplexed on a few streams, and one writer. Each put waits until
// all watchers have received the previous one. Not thread-safe; all methods block.

class WatchLoad {
 public:
  WatchLoad(std::string address, std::size_t watchers, std::size_t value_bytes);
  ~WatchLoad();
  WatchLoad(const WatchLoad&) = delete;
  WatchLoad& operator=(const WatchLoad&) = delete;

  // Waits until all watches are created. Returns kIo on failure.
  Result<void> Begin();
  // Measures the latency from each put until all watchers receive it. Returns kIo on failure.
  Result<LoadFigures> Run(std::chrono::nanoseconds duration);

 private:
  struct Stream;
  struct Put;

  // Handles completions until `count` notifications have arrived.
  Result<void> AwaitNews(std::size_t count);

  const std::string address_;
  const std::size_t watchers_;
  const std::size_t value_bytes_;
  std::uint64_t puts_ = 0;
  std::size_t heard_ = 0;
  grpc::CompletionQueue queue_;
  std::vector<std::unique_ptr<Stream>> streams_;
  std::unique_ptr<Put> put_;
};

}  // namespace firn::bench
