// SPDX-License-Identifier: Apache-2.0
//
// A connection of the wire client, with one subclass for each protocol. They implement only what
// the benchmark needs, and throw on any error or wrong answer.
#pragma once

#include "rivals/record_model.h"
#include "rivals/wire/socket.h"

namespace firn::bench {

struct WireCall {
  enum class Method : std::uint8_t { kGet, kPut, kScan };

  Method method = Method::kGet;
  std::vector<std::size_t> records;  // Empty for a scan, which reads all.
  std::size_t values_received = 0;
  SteadyClock::time_point start;
};

class WireConnection {
 public:
  using Calls = std::vector<WireCall*>;

  WireConnection(Socket socket, const RecordModel& model)
      : socket_(std::move(socket)), model_(model) {}
  virtual ~WireConnection() = default;

  Socket& socket() { return socket_; }

  // Appends the request to the socket's output. The call must live until it is finished.
  virtual void Send(WireCall& call) = 0;

  // Reads once, and appends the calls that are now finished.
  void Receive(Calls& finished) {
    Expect(socket_.Receive(), "the server closed a connection");
    std::string_view rest = socket_.input;
    Decode(rest, finished);
    socket_.KeepInput(rest);
  }

 protected:
  // Consumes the complete messages at the start of `bytes`.
  virtual void Decode(std::string_view& bytes, Calls& finished) = 0;

  const RecordModel& model() const { return model_; }
  std::string& output() { return socket_.output; }

  void CheckNextValue(WireCall& call, std::string_view value) const {
    const std::size_t index = call.values_received++;
    model_.CheckValue(call.method == WireCall::Method::kScan ? index : call.records.at(index),
                      value);
  }
  void CheckNextEntry(WireCall& scan, std::string_view key, std::string_view value) const {
    Expect(key == model_.Key(scan.values_received), "a scan returned a wrong key");
    CheckNextValue(scan, value);
  }

 private:
  Socket socket_;
  const RecordModel& model_;
};

std::unique_ptr<WireConnection> MakeFirnConnection(Socket socket, const RecordModel& model);
std::unique_ptr<WireConnection> MakePostgresConnection(Socket socket, const RecordModel& model);
// Each write waits for that many replicas.
std::unique_ptr<WireConnection> MakeRespConnection(Socket socket, const RecordModel& model,
                                                   std::size_t replicas);

inline void AppendBigEndian(std::string& out, std::uint64_t number, int bytes) {
  for (int shift = 8 * (bytes - 1); shift >= 0; shift -= 8) {
    out += static_cast<char>(number >> shift);
  }
}

inline std::size_t ParseBigEndian(std::string_view bytes) {
  return std::accumulate(bytes.begin(), bytes.end(), std::size_t{0},
                         [](std::size_t number, unsigned char byte) { return number << 8 | byte; });
}

}  // namespace firn::bench
