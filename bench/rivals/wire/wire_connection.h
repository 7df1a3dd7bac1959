// SPDX-License-Identifier: Apache-2.0
//
// A connection to a rival, with one subclass for each protocol. They implement only what the
// benchmark needs, and so cost less than the rivals' own libraries.
#pragma once

#include "rivals/connection.h"
#include "rivals/wire/socket.h"

namespace firn::bench {

class WireConnection : public Connection {
 public:
  using Calls = std::vector<RecordCall*>;

  WireConnection(Socket socket, const RecordModel& model)
      : Connection(model), socket_(std::move(socket)) {}

  void Run(RecordCall& call) final {
    Send(call);
    Flush();
    for (bool is_finished = false; !is_finished;) {
      Receive([&](RecordCall&) { is_finished = true; });
    }
  }
  void Flush() final { socket_.Flush(); }
  void Receive(const OnFinished& on_finished) final {
    finished_.clear();
    ReadOnce(finished_);
    for (RecordCall* const call : finished_) {
      CheckComplete(*call);
      on_finished(*call);
    }
  }
  int descriptor() const final { return socket_.descriptor(); }

 protected:
  // Consumes the complete messages at the start of `bytes`, and appends the calls that they finish.
  virtual void Decode(std::string_view& bytes, Calls& finished) = 0;

  void ReadOnce(Calls& finished) {
    Expect(socket_.Receive(), "the server closed a connection");
    std::string_view rest = socket_.input;
    Decode(rest, finished);
    socket_.KeepInput(rest);
  }
  std::string& output() { return socket_.output; }

 private:
  Socket socket_;
  Calls finished_;
};

std::unique_ptr<WireConnection> MakePostgresConnection(Socket socket, const RecordModel& model);
// Each write waits for that many replicas.
std::unique_ptr<WireConnection> MakeRespConnection(Socket socket, const RecordModel& model,
                                                   std::size_t replicas);

}  // namespace firn::bench
