// SPDX-License-Identifier: Apache-2.0
#include "rivals/connection.h"

#include "firn/async.h"
#include "rivals/client_program.h"
#include "rivals/wire/wire_connection.h"

namespace firn::bench {
namespace {

// Serves all connections, as in an application with one event loop.
struct SharedQueue {
  CallbackQueue callbacks;
  const Connection::OnFinished* on_finished = nullptr;  // That of the running Receive.
};

class FirnConnection final : public Connection {
 public:
  FirnConnection(std::shared_ptr<Database> database, std::shared_ptr<SharedQueue> queue,
                 const RecordModel& model)
      : Connection(model),
        database_(std::move(database)),
        queue_(std::move(queue)),
        async_(queue_->callbacks, *database_) {}

  void Run(RecordCall& call) override {
    const bool is_batch = call.records.size() > 1;
    if (call.method == kScan) {
      Scan(call);
    } else if (call.method == kPut) {
      ThrowIfFailed(is_batch ? database_->Write(BatchOf(call))
                             : database_->Put(KeyOf(call), model().Value(call.records[0])));
    } else if (is_batch) {
      const Strings keys = KeysOf(call);
      Check(call, database_->MultiGet(std::vector<std::string_view>(keys.begin(), keys.end())));
    } else {
      Check(call, database_->Get(KeyOf(call)));
    }
    CheckComplete(call);
  }

  void Send(RecordCall& call) override {
    const auto done = [this, &call](const auto& outcome) {
      Check(call, outcome);
      CheckComplete(call);
      (*queue_->on_finished)(call);
    };
    const bool is_batch = call.records.size() > 1;
    if (call.method == kPut) {
      is_batch ? async_.Write(BatchOf(call), done)
               : async_.Put(KeyOf(call), model().Value(call.records[0]), done);
    } else {
      is_batch ? async_.MultiGet(KeysOf(call), done) : async_.Get(KeyOf(call), done);
    }
  }

  void Flush() override {}
  void Receive(const OnFinished& on_finished) override {
    queue_->on_finished = &on_finished;
    queue_->callbacks.RunDue();
  }
  int descriptor() const override { return queue_->callbacks.descriptor(); }

 private:
  using enum RecordCall::Method;
  using Value = std::optional<std::string>;

  std::string_view KeyOf(const RecordCall& call) const { return model().Key(call.records[0]); }
  Strings KeysOf(const RecordCall& call) const {
    Strings keys;
    keys.reserve(call.records.size());
    for (const std::size_t record : call.records) {
      keys.emplace_back(model().Key(record));
    }
    return keys;
  }
  WriteBatch BatchOf(const RecordCall& call) const {
    WriteBatch batch;
    for (const std::size_t record : call.records) {
      batch.Put(model().Key(record), model().Value(record));
    }
    return batch;
  }

  void Scan(RecordCall& call) const {
    ScanRange rows = database_->Scan({.prefix = std::string(1, model().prefix())});
    for (const auto& [key, value] : rows) {
      CheckNextEntry(call, key, value);
    }
    ThrowIfFailed(rows.status());
  }

  static void Check(RecordCall&, const Result<void>& written) { ThrowIfFailed(written); }
  void Check(RecordCall& call, const Result<Value>& value) const {
    ThrowIfFailed(value);
    CheckValue(call, *value);
  }
  void Check(RecordCall& call, const Result<std::vector<Value>>& values) const {
    ThrowIfFailed(values);
    std::ranges::for_each(*values, [&](const Value& value) { CheckValue(call, value); });
  }
  void CheckValue(RecordCall& call, const Value& value) const {
    CheckNextValue(call, value ? std::string_view(*value) : "");
  }

  const std::shared_ptr<Database> database_;
  const std::shared_ptr<SharedQueue> queue_;
  const AsyncDatabase async_;
};

std::unique_ptr<Connection> ConnectToRival(const std::string& address, const RecordModel& model) {
  std::string protocol;
  std::uint16_t port = 0;
  std::size_t replicas = 0;
  bool has_tls = false;
  Require<UsageError>(
      !(std::istringstream(address) >> protocol >> port >> replicas >> has_tls).fail(),
      "the address must be a URL or \"PROTOCOL PORT REPLICAS TLS\"");
  Socket socket = Socket::Connect(port);
  if (has_tls) {
    socket.StartTls(protocol);
  }
  return protocol == "resp" ? MakeRespConnection(std::move(socket), model, replicas)
                            : MakePostgresConnection(std::move(socket), model);
}

}  // namespace

Connections Connect(const std::string& address, const RecordModel& model, std::size_t count,
                    FirnHandles handles) {
  Require<UsageError>(count > 0, "CLIENTS must be positive");
  const auto queue = std::make_shared<SharedQueue>(SharedQueue{ValueOrThrow(CallbackQueue::New())});
  Connections connections;
  for (std::shared_ptr<Database> database; connections.size() < count;) {
    if (!address.starts_with("firn")) {
      connections.push_back(ConnectToRival(address, model));
      continue;
    }
    if (!database || handles == FirnHandles::kOneEach) {
      database = std::make_shared<Database>(ValueOrThrow(Database::Open(address)));
    }
    connections.push_back(std::make_unique<FirnConnection>(database, queue, model));
  }
  return connections;
}

}  // namespace firn::bench
