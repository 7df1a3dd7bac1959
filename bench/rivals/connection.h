// SPDX-License-Identifier: Apache-2.0
//
// A connection of the programs that get and put records. Firn's uses the library, and the others
// speak their protocols themselves. All of them throw on any error or wrong answer.
#pragma once

#include <functional>
#include <memory>

#include "rivals/record_model.h"

namespace firn::bench {

struct RecordCall {
  enum class Method : std::uint8_t { kGet, kPut, kScan };

  Method method = Method::kGet;
  std::vector<std::size_t> records{};  // Empty for a scan, which reads all.
  std::size_t values_received = 0;
  SteadyClock::time_point start{};
};

// One thread at a time may use it.
class Connection {
 public:
  using OnFinished = std::function<void(RecordCall&)>;

  explicit Connection(const RecordModel& model) : model_(model) {}
  virtual ~Connection() = default;

  // Blocks until the call is finished. No other call may be in flight.
  virtual void Run(RecordCall& call) = 0;

  // Queues a get or a put, which must live until it is finished.
  virtual void Send(RecordCall& call) = 0;
  // Sends the queued calls, or makes the descriptor readable so that Receive sends them.
  virtual void Flush() = 0;
  // Call this while the descriptor is readable. `on_finished` may queue further calls.
  virtual void Receive(const OnFinished& on_finished) = 0;
  // Firn's connections all have the same one, and the Receive of any serves them all.
  virtual int descriptor() const = 0;

  // Reads and checks every record.
  void ScanAll() {
    RecordCall scan{.method = RecordCall::Method::kScan};
    Run(scan);
  }

 protected:
  const RecordModel& model() const { return model_; }

  void CheckNextValue(RecordCall& call, std::string_view value) const {
    const std::size_t index = call.values_received++;
    model_.CheckValue(call.method == RecordCall::Method::kScan ? index : call.records.at(index),
                      value);
  }
  void CheckNextEntry(RecordCall& scan, std::string_view key, std::string_view value) const {
    if (key != model_.Key(scan.values_received)) {
      throw std::runtime_error("a scan returned a wrong key");
    }
    CheckNextValue(scan, value);
  }
  // Also readies the call for its next use.
  void CheckComplete(RecordCall& call) const {
    using enum RecordCall::Method;
    const std::size_t count = call.method == kScan ? model_.size() : call.records.size();
    if (std::exchange(call.values_received, 0) != count && call.method != kPut) {
      throw std::runtime_error("an answer lacks records");
    }
  }

 private:
  const RecordModel& model_;
};

using Connections = std::vector<std::unique_ptr<Connection>>;

// Threads share one Database, while the rivals' libraries give each thread a socket from a pool.
enum class FirnHandles : std::uint8_t { kOneEach, kShared };

// The address is Firn's URL, or "PROTOCOL PORT REPLICAS TLS" with the protocol resp or postgresql.
Connections Connect(const std::string& address, const RecordModel& model, std::size_t count,
                    FirnHandles handles);

}  // namespace firn::bench
