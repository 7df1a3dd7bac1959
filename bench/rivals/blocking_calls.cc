// SPDX-License-Identifier: Apache-2.0
//
// firn-bench-threads gets or puts with blocking calls, on a thread for each client. It ignores the
// connections and the depth of a request. runs.py describes its arguments, input and output.
#include <future>

#include "rivals/client_program.h"
#include "rivals/connection.h"

namespace firn::bench {
namespace {

constexpr std::size_t kRecordsPerBatch = 1000;

class BlockingClients {
 public:
  BlockingClients(const std::string& address, std::size_t keys, std::size_t threads)
      : model_('t', keys), connections_(Connect(address, model_, threads, FirnHandles::kShared)) {
    Require<UsageError>(keys >= threads, "each thread needs a key of its own");
    RecordCall fill{.method = kPut};
    for (std::size_t first = 0; first < keys; first += kRecordsPerBatch) {
      fill.records.resize(std::min(kRecordsPerBatch, keys - first));
      std::iota(fill.records.begin(), fill.records.end(), first);
      connections_.front()->Run(fill);
    }
  }

  RunReport Run(const RunRequest& request) {
    Require<UsageError>(
        request.operation == "get" || (request.operation == "put" && request.batch == 1),
        "the operation must be get, or put without batches");
    std::vector<std::future<Histogram>> threads(connections_.size());
    // Creating the threads is not timed.
    std::promise<SteadyClock::time_point> gate;
    const std::shared_future start = gate.get_future().share();
    for (std::size_t i = 0; i < threads.size(); ++i) {
      threads[i] = std::async(std::launch::async, [&, i, start, seed = ++last_seed_] {
        return RunThread(request, start.get(), i, Random(seed));
      });
    }
    gate.set_value(SteadyClock::now());
    std::ranges::for_each(threads, [](const auto& thread) { thread.wait(); });
    RunReport report;
    report.seconds = SecondsSince(start.get());
    for (auto& thread : threads) {
      const Histogram latencies = thread.get();
      report.operations.push_back(latencies.count() * request.batch);
      report.latencies.Merge(latencies);
    }
    return report;
  }

  void Verify() { connections_.front()->ScanAll(); }

 private:
  using enum RecordCall::Method;

  // No two threads use the same record.
  Histogram RunThread(const RunRequest& request, SteadyClock::time_point start, std::size_t thread,
                      Random random) {
    const std::size_t threads = connections_.size();
    RecordCall call{.method = request.operation == "put" ? kPut : kGet};
    call.records.resize(request.batch);
    Histogram latencies;
    auto now = SteadyClock::now();
    do {
      for (std::size_t& record : call.records) {
        record = random.Below(model_.size() / threads) * threads + thread;
        if (call.method == kPut) {
          model_.Update(record);
        }
      }
      connections_[thread]->Run(call);
      const auto sent = std::exchange(now, SteadyClock::now());
      latencies.Add(now - sent);
    } while (now - start < Seconds(request.seconds));
    return latencies;
  }

  RecordModel model_;
  const Connections connections_;
  std::uint64_t last_seed_ = 0;
};

int RunThreads(const Strings& arguments) {
  Require<UsageError>(arguments.size() == 3, "expected the arguments ADDRESS KEYS CLIENTS");
  BlockingClients clients(arguments[0], std::stoul(arguments[1]), std::stoul(arguments[2]));
  for (RunRequest request; request.Read();) {
    clients.Run(request).Print();
  }
  clients.Verify();
  return 0;
}

}  // namespace
}  // namespace firn::bench

int main(int argc, char** argv) {
  return firn::bench::RunMain("firn-bench-threads", firn::bench::RunThreads, argc, argv);
}
