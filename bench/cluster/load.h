// SPDX-License-Identifier: Apache-2.0
//
// The load: so many requests in flight, spread over so many connections, from few threads that each
// own a completion queue, their connections and their figures, so that no lock is taken between two
// requests. Closed loop: an answer is followed by the next request. Open loop: requests fall due at
// a rate, by the millisecond, and latency counts from when a request was due, so that a system
// that stalls is charged for those it kept waiting.
//
// An answer other than OK counts as an error by its status, not as an operation. One Load runs
// once. Its methods are for one thread.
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

// --- Load.

enum class Operation : std::uint8_t {
  kPut,
  kGet,
  kBatch,
  kMixed,  // Half puts, half gets.
  kUpdate,
  kList
};
inline constexpr std::size_t kPageKeys = 500;  // Of a list.

struct LoadPlan {
  Operation operation = Operation::kPut;
  Distribution distribution = Distribution::kUniform;
  std::uint64_t keys = 100'000;
  std::size_t key_bytes = 16;
  std::size_t value_bytes = 100;
  std::size_t batch = 100;  // Puts of one batch; at most as many as there are keys.
  std::size_t in_flight = 64;
  std::size_t connections = 8;
  std::size_t threads = 1;
  double rate = 0;  // Requests a second; 0: closed loop.
  // Each key once, in order, and no further: the load that fills a store. With batches.
  bool fills = false;
  std::chrono::milliseconds timeout{10'000};
  // Requests wait for their connection, instead of failing when it is down.
  bool awaits_connection = false;
  std::uint64_t seed = 1;
};

struct LoadFigures {
  Histogram latencies;                          // Of operations.
  std::map<std::string, std::uint64_t> errors;  // By name of the status.
  std::uint64_t missing = 0;                    // Gets that found nothing.
};

class Load {
 public:
  // The wire outlives the load. Connections are spread over the addresses in turn.
  Load(const LoadPlan& plan, const Wire& wire, const std::vector<std::string>& addresses);
  // As Stop.
  ~Load();
  Load(const Load&) = delete;
  Load& operator=(const Load&) = delete;

  // Waits until all connections stand. False: they do not within that time.
  bool Connect(std::chrono::milliseconds patience);
  void Start();
  // What is answered from now on counts.
  void BeginCounting() { counts_.store(true, std::memory_order_relaxed); }
  void EndCounting() { counts_.store(false, std::memory_order_relaxed); }
  // Operations that were counted so far.
  std::uint64_t counted() const { return counted_.load(std::memory_order_relaxed); }
  // Whether a load that fills has nothing left to do.
  bool is_done() const { return running_.load(std::memory_order_acquire) == 0; }

  // The answers to requests sent after this moment; the first of them that is a success is noted.
  void Mark();
  // How long after Mark it came.
  std::optional<std::chrono::nanoseconds> FirstSuccessAfterMark() const;

  // Cancels what is in flight and ends the threads.
  void Stop();
  // After Stop.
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
// Watchers of one key by etcd's API, on a few streams, and one who puts it: each put follows when
// all watchers have heard of the one before. One thread; every function blocks.

class WatchLoad {
 public:
  WatchLoad(std::string address, std::size_t watchers, std::size_t value_bytes);
  ~WatchLoad();
  WatchLoad(const WatchLoad&) = delete;
  WatchLoad& operator=(const WatchLoad&) = delete;

  // Returns when all watches stand. kIo.
  Result<void> Begin();
  // Puts for so long; the latencies are those of puts until all have heard. kIo.
  Result<LoadFigures> Run(std::chrono::nanoseconds duration);

 private:
  struct Stream;
  struct Put;

  // Deals with what comes until so many watchers have said something.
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
