// SPDX-License-Identifier: Apache-2.0
//
// firn-bench-async keeps calls in flight from one thread. runs.py describes its arguments, input
// and output. A fourth argument makes the values JSON documents of that size, and leaves the fill
// to `load` runs.
//
//   get, put        Each call is followed by the next, in a closed loop.
//   scan            Reads all records, again and again, on one connection.
//   burst           All gets are sent at once, and then a lone one. Only that one is timed.
//   load            Writes the next records, until all exist. The first connection instead gets an
//                   acknowledged record 10 ms after each answer. Only the writes count, and the
//                   gets are timed.
#include <numbers>

#include "rivals/client_program.h"
#include "rivals/connection.h"
#include "rivals/wire/socket.h"

namespace firn::bench {
namespace {

constexpr std::chrono::milliseconds kProbeInterval(10);

// Multiples of the result visit all numbers below `count`, and are evenly spread at any time.
std::size_t ScatteringStride(std::size_t count) {
  auto stride = static_cast<std::size_t>(Divide(count, std::numbers::phi));
  while (std::gcd(stride, count) != 1) {
    ++stride;
  }
  return stride;
}

// Each call in flight has a slot, which determines its connection.
class AsyncClient {
 public:
  AsyncClient(const std::string& address, RecordModel& model, std::size_t connections)
      : model_(model),
        connections_(Connect(address, model, connections, FirnHandles::kOneEach)),
        load_stride_(ScatteringStride(model.size())) {
    for (std::size_t i = 0; i < connections; ++i) {
      if (i == 0 || connections_[i]->descriptor() != connections_[0]->descriptor()) {
        poller_.Watch(connections_[i]->descriptor(), i);
      }
    }
  }

  const RunReport& Run(const RunRequest& request) {
    const std::size_t slots = request.connections * request.depth;
    Require<UsageError>(request.connections <= connections_.size(), "the run needs more CLIENTS");
    Require<UsageError>(slots * request.batch > 0 && slots * request.batch <= model_.size(),
                        "a run needs at least one record in flight, and at most KEYS");
    request_ = request;
    calls_.assign(slots, {});
    put_stride_ = ScatteringStride(model_.size() / slots);
    report_ = {};
    report_.operations.resize(slots);
    start_ = now_ = SteadyClock::now();
    if (request.operation == "load") {
      RunLoad();
    } else if (request.operation == "burst") {
      RunBursts();
    } else if (request.operation == "scan") {
      RunScans();
    } else {
      Require<UsageError>(request.operation == "get" || request.operation == "put",
                          "unknown operation " + request.operation);
      RunClosedLoop(request.operation == "get" ? kGet : kPut);
    }
    report_.seconds = SecondsSince(start_);
    return report_;
  }

 private:
  using enum RecordCall::Method;

  bool HasTimeLeft() const { return now_ - start_ < Seconds(request_.seconds); }
  void RecordLatency(std::size_t slot) { report_.latencies.Add(now_ - calls_[slot].start); }

  void RunClosedLoop(RecordCall::Method method) {
    SendOnAllSlots(method);
    Drain([&](std::size_t slot) {
      RecordLatency(slot);
      if (HasTimeLeft()) {
        SendRandom(slot, method);
      }
    });
  }

  void RunScans() {
    do {
      connections_.front()->ScanAll();
      const auto sent = std::exchange(now_, SteadyClock::now());
      report_.latencies.Add(now_ - sent);
      report_.operations[0] += model_.size();
    } while (HasTimeLeft());
  }

  void RunBursts() {
    do {
      SendOnAllSlots(kGet);
      Drain([](std::size_t) {});
      SendRandom(0, kGet);
      Drain([&](std::size_t slot) { RecordLatency(slot); });
    } while (HasTimeLeft());
  }

  void RunLoad() {
    // Where each slot's last batch starts. All positions before the lowest are acknowledged.
    std::vector<std::size_t> positions(calls_.size(), model_.size());
    const auto record_at = [&](std::size_t position) {
      return position * load_stride_ % model_.size();
    };
    const auto send_batch = [&](std::size_t slot) {
      positions[slot] = loaded_;
      if (HasTimeLeft() && loaded_ < model_.size()) {
        calls_[slot].records.resize(std::min(request_.batch, model_.size() - loaded_));
        std::ranges::generate(calls_[slot].records, [&] { return record_at(loaded_++); });
        Send(slot, kPut);
      }
    };
    for (std::size_t slot = 1; slot < calls_.size(); ++slot) {
      send_batch(slot);
    }
    auto next_probe = now_;
    const auto on_finished = [&](std::size_t slot) {
      if (slot > 0) {
        return send_batch(slot);
      }
      RecordLatency(slot);
      next_probe = now_ + kProbeInterval;
    };
    while (in_flight_ > 0) {
      if (const std::size_t limit = std::ranges::min(positions); limit > 0 && now_ >= next_probe) {
        next_probe = SteadyClock::time_point::max();
        calls_[0].records = {record_at(random_.Below(limit))};
        Send(0, kGet);
      }
      FlushAll();
      Poll(static_cast<int>(kProbeInterval.count()), on_finished);
      now_ = SteadyClock::now();
    }
    report_.operations.erase(report_.operations.begin());
  }

  void SendOnAllSlots(RecordCall::Method method) {
    for (std::size_t slot = 0; slot < calls_.size(); ++slot) {
      SendRandom(slot, method);
    }
  }

  // No two slots write the same record, so its last value is known. No batch writes one twice.
  void SendRandom(std::size_t slot, RecordCall::Method method) {
    const std::size_t share = model_.size() / calls_.size();
    std::size_t index = random_.Below(share);
    calls_[slot].records.resize(request_.batch);
    for (std::size_t& record : calls_[slot].records) {
      index += put_stride_;
      record = method == kPut ? index % share * calls_.size() + slot : random_.Below(model_.size());
    }
    Send(slot, method);
  }

  void Send(std::size_t slot, RecordCall::Method method) {
    RecordCall& call = calls_[slot];
    call.method = method;
    call.start = now_;
    if (method == kPut) {
      std::ranges::for_each(call.records, [&](std::size_t record) { model_.Update(record); });
    }
    connections_[slot / request_.depth]->Send(call);
    ++in_flight_;
  }

  void FlushAll() {
    for (std::size_t i = 0; i < request_.connections; ++i) {
      connections_[i]->Flush();
    }
  }

  // Runs until no call is in flight. runs.py notices a server that does not answer.
  void Drain(const std::function<void(std::size_t)>& on_finished) {
    for (FlushAll(); in_flight_ > 0;) {
      Poll(-1, on_finished);
    }
  }

  // `on_finished` gets a slot, and may send its next call.
  void Poll(int timeout_ms, const std::function<void(std::size_t)>& on_finished) {
    const Connection::OnFinished count = [&](const RecordCall& call) {
      const auto slot = static_cast<std::size_t>(&call - calls_.data());
      now_ = SteadyClock::now();
      report_.operations[slot] += call.records.size();
      --in_flight_;
      on_finished(slot);
    };
    for (const epoll_event& event : poller_.Wait(timeout_ms)) {
      connections_[event.data.u64]->Receive(count);
      connections_[event.data.u64]->Flush();
    }
  }

  RecordModel& model_;
  const Connections connections_;
  SocketPoller poller_;
  Random random_{1};
  const std::size_t load_stride_;
  std::size_t loaded_ = 0;  // Includes the batches in flight.

  // The current run.
  RunRequest request_;
  RunReport report_;
  std::vector<RecordCall> calls_;  // By slot.
  std::size_t in_flight_ = 0;
  std::size_t put_stride_ = 0;
  SteadyClock::time_point start_;
  SteadyClock::time_point now_;
};

int RunAsyncClient(const Strings& arguments) {
  const bool has_documents = arguments.size() == 4;
  Require<UsageError>(arguments.size() == 3 || has_documents,
                      "expected the arguments ADDRESS KEYS CLIENTS [DOCUMENT_BYTES]");
  RecordModel model('w', std::stoul(arguments[1]), has_documents ? std::stoul(arguments[3]) : 0);
  AsyncClient client(arguments[0], model, std::stoul(arguments[2]));
  if (!has_documents) {
    client.Run({.seconds = HUGE_VAL, .operation = "load", .connections = 8, .batch = 100});
  }
  for (RunRequest request; request.Read();) {
    client.Run(request).Print();
  }
  client.Run({.operation = "scan"});
  return 0;
}

}  // namespace
}  // namespace firn::bench

int main(int argc, char** argv) {
  return firn::bench::RunMain("firn-bench-async", firn::bench::RunAsyncClient, argc, argv);
}
