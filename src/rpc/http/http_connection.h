// SPDX-License-Identifier: Apache-2.0
//
// One connection of an HttpServer. It responds to each request before reading the next, so
// responses stay in order and cannot pile up for a client that does not read. It belongs to the
// server's event loop.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "net/connection_limiter.h"
#include "net/event_loop.h"
#include "net/stream_socket.h"
#include "rpc/http/body_charge.h"
#include "rpc/http/http_server.h"
#include "rpc/http/request_parser.h"
#include "rpc/http/response_writer.h"
#include "rpc/read_pace.h"
#include "rpc/response_account.h"

namespace firn::rpc {

class HttpConnection final : public net::EventLoop::Connection {
 public:
  struct Client {
    std::shared_ptr<net::AcceptedSocket> socket;
    net::TlsAcceptor* tls;  // See StreamSocket.
  };
  // `setup` outlives the connection, whose destructor calls `on_close`.
  HttpConnection(const HttpServer::Setup& setup, Client client,
                 std::unique_ptr<net::ConnectionLimiter::Slot> slot, std::function<void()> on_close)
      : setup_(setup),
        socket_(std::move(client.socket), client.tls, setup.loop, *this),
        slot_(std::move(slot)),
        on_close_(std::move(on_close)) {}
  ~HttpConnection() override;

  int descriptor() const override { return socket_.descriptor(); }
  void OnReady(std::uint32_t events) override;
  void OnDeadline() override;
  bool Flush() override;

  // Closes after the response in flight.
  void Stop();
  void Abort();

 private:
  enum class Phase : std::uint8_t {
    kReading,
    kResponding,
    kClosing,    // Flushing the remaining output.
    kLingering,  // Done writing. Closing immediately could lose the response.
  };

  // Returns a task for the loop that flushes this connection, if it still exists by then.
  std::function<void()> Waker() const;
  std::shared_ptr<ResponseAccount> NewAccount() const;
  void CheckPace();
  bool MayRead() const;
  void Read();
  void Parse(std::string_view bytes);
  void NoteProgress(RequestParser::State before);
  bool ChargeBody();
  void Handle();
  void CancelResponse();

  void TakeResponse();
  void SendHead(const HttpResponse& response, bool is_stream);
  void SendPart(std::string_view part);
  void EndResponse();
  void Refuse(int status, const std::string& reason);
  void Close();

  void Send(std::string bytes);
  void WriteOutput();
  void SetNext();  // Updates the loop's event mask and deadline.

  const HttpServer::Setup& setup_;
  net::EventLoop& loop_ = setup_.loop;
  const HttpLimits& limits_ = setup_.limits;
  net::StreamSocket socket_;
  const std::unique_ptr<net::ConnectionLimiter::Slot> slot_;  // Busy during a response.
  const std::function<void()> on_close_;
  const std::shared_ptr<HttpConnection*> self_ = std::make_shared<HttpConnection*>(this);
  Phase phase_ = Phase::kReading;
  bool is_stopping_ = false;
  bool is_finished_ = false;
  bool has_hung_up_ = false;  // The client has half-closed.

  RequestParser parser_{limits_};
  std::string input_;                   // Bytes of the next request.
  std::shared_ptr<BodyCharge> charge_;  // For the body being received.
  std::chrono::nanoseconds read_deadline_ = loop_.now() + limits_.header_time;

  // State of the current response.
  std::shared_ptr<ResponseWriter> writer_;
  bool is_for_head_ = false;
  bool is_http_1_0_ = false;
  bool keeps_alive_ = false;
  bool has_sent_head_ = false;
  bool is_chunked_ = false;

  std::deque<std::string> output_;
  ResponseCharge output_charge_{NewAccount()};
  ReadPace pace_;
  std::chrono::nanoseconds pace_check_at_ = net::EventLoop::kNever;
  std::size_t sent_of_first_ = 0;
  std::size_t sent_ = 0;  // Since the deadline was set.
  std::chrono::nanoseconds send_deadline_ = net::EventLoop::kNever;
};

}  // namespace firn::rpc
