// SPDX-License-Identifier: Apache-2.0
//
// Gets or puts from many threads through one Database. The address is the URL of a cluster.
#include <future>

#include "firn/database.h"
#include "rivals/client_program.h"
#include "rivals/record_model.h"

namespace firn::bench {
namespace {

constexpr std::size_t kRecordsPerBatch = 1000;

class SharedDatabase {
 public:
  SharedDatabase(Database database, std::size_t keys, std::size_t threads)
      : database_(std::move(database)), model_('t', keys), threads_(threads) {
    Require<UsageError>(threads > 0 && keys >= threads, "each thread needs a key of its own");
    for (std::size_t first = 0; first < keys; first += kRecordsPerBatch) {
      WriteBatch batch;
      for (std::size_t i = first; i < std::min(first + kRecordsPerBatch, keys); ++i) {
        batch.Put(model_.Key(i), model_.Value(i));
      }
      ThrowIfFailed(database_.Write(batch));
    }
  }

  RunReport Run(const RunRequest& request) {
    Require<UsageError>(request.operation == "get" || request.batch == 1, "only gets have batches");
    std::vector<std::future<Histogram>> threads(threads_);
    // Creating the threads is not timed.
    std::promise<SteadyClock::time_point> gate;
    const std::shared_future start = gate.get_future().share();
    for (std::size_t i = 0; i < threads_; ++i) {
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

  void Verify() {
    std::size_t count = 0;
    ScanRange rows = database_.Scan();
    for (const auto& [key, value] : rows) {
      if (key == model_.Key(count)) {
        model_.CheckValue(count++, value);
      }
    }
    ThrowIfFailed(rows.status());
    Require(count == model_.size(), "the store lacks " + std::string(model_.Key(count)));
  }

 private:
  Histogram RunThread(const RunRequest& request, SteadyClock::time_point start, std::size_t thread,
                      Random random) {
    const bool writes = request.operation == "put";
    Histogram latencies;
    auto now = SteadyClock::now();
    do {
      const std::size_t record = random.Below(model_.size() / threads_) * threads_ + thread;
      if (writes) {
        model_.Update(record);
        ThrowIfFailed(database_.Put(model_.Key(record), model_.Value(record)));
      } else if (request.batch > 1) {
        GetBatch(request.batch, random);
      } else {
        const auto value = database_.Get(model_.Key(record));
        ThrowIfFailed(value);
        model_.CheckValue(record, *value ? std::string_view(**value) : "");
      }
      const auto sent = std::exchange(now, SteadyClock::now());
      latencies.Add(now - sent);
    } while (now - start < Seconds(request.seconds));
    return latencies;
  }

  void GetBatch(std::size_t count, Random& random) {
    std::vector<std::size_t> records(count);
    Strings keys(count);
    for (std::size_t i = 0; i < count; ++i) {
      records[i] = random.Below(model_.size());
      keys[i] = model_.Key(records[i]);
    }
    const auto values = database_.MultiGet(std::vector<std::string_view>(keys.begin(), keys.end()));
    ThrowIfFailed(values);
    for (std::size_t i = 0; i < count; ++i) {
      model_.CheckValue(records[i], values->at(i).value_or(""));
    }
  }

  Database database_;
  RecordModel model_;
  const std::size_t threads_;
  std::uint64_t last_seed_ = 0;
};

int RunThreads(const Strings& arguments) {
  Require<UsageError>(arguments.size() == 3, "expected the arguments URL KEYS THREADS");
  Result<Database> opened = Database::Open(arguments[0]);
  ThrowIfFailed(opened);
  SharedDatabase database(*std::move(opened), std::stoul(arguments[1]), std::stoul(arguments[2]));
  for (RunRequest request; request.Read();) {
    database.Run(request).Print();
  }
  database.Verify();
  return 0;
}

}  // namespace
}  // namespace firn::bench

int main(int argc, char** argv) {
  return firn::bench::RunMain("firn-bench-threads", firn::bench::RunThreads, argc, argv);
}
