// SPDX-License-Identifier: Apache-2.0
//
// A client's connection that speaks HTTP/1.1: one request after another, each answered before the
// next is read, so that answers leave in order and clients who do not read cannot pile them up.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "rpc/event_loop.h"
#include "rpc/socket.h"
#include "server/http/connection_quota.h"
#include "server/http/http_limits.h"
#include "server/http/http_message.h"
#include "server/http/request_parser.h"
#include "server/http/response_writer.h"

namespace firn::server {

// What the connections of a server share. Of the loop's thread.
struct HttpService {
  EventLoop& loop;
  const Clock& clock;
  const HttpLimits& limits;
  const std::function<void(HttpRequest request, std::shared_ptr<ResponseWriter> writer)>& handle;
  ConnectionQuota& quota;
  std::size_t body_bytes = 0;  // Of requests that are being received.
  bool is_stopping = false;
};

class HttpConnection final : public EventLoop::Connection {
 public:
  struct Setup {
    HttpService& service;
    StreamSocket socket;
    ConnectionQuota::Id id = 0;
    bool is_spare = false;
    std::function<void()> on_end;  // As it is destroyed.
  };
  explicit HttpConnection(Setup setup);
  ~HttpConnection() override;

  int descriptor() const override { return socket_.descriptor(); }
  void OnReady(std::uint32_t events) override;
  void OnDeadline() override;
  bool Flush() override;

  // Finishes the answer that is under way.
  void Stop();
  void Cut();

 private:
  enum class Phase : std::uint8_t {
    kReading,
    kAnswering,
    kClosing,    // Sends what is left.
    kLingering,  // Has said its last: closed at once, it could take the answer with it.
  };
  class Link;

  bool MayRead() const;
  void Read();
  void Parse(std::string_view bytes);
  void NoteProgress(RequestParser::State before);
  void CountBody();
  void Handle();
  void CancelAnswer();

  void TakeAnswer();
  void SendHead(const HttpResponse& response, bool is_stream);
  void SendPart(std::string_view part);
  void EndAnswer();
  void Refuse(int status, const std::string& reason);
  void Close();

  void Send(std::string bytes);
  void WriteOutput();
  void SetNext();  // What the loop is to wait for.

  HttpService& service_;
  StreamSocket socket_;
  const ConnectionQuota::Id id_;
  const bool is_spare_;
  const std::function<void()> on_end_;
  const std::shared_ptr<Link> link_;
  Phase phase_ = Phase::kReading;
  bool is_over_ = false;
  bool has_hung_up_ = false;  // The client says no more.

  RequestParser parser_;
  std::string input_;             // Of the next request.
  std::size_t counted_body_ = 0;  // Of service_.body_bytes.
  std::chrono::nanoseconds read_deadline_;

  // The request that is being answered.
  std::shared_ptr<ResponseWriter> writer_;
  bool is_for_head_ = false;
  bool is_http_1_0_ = false;
  bool keeps_alive_ = false;
  bool has_begun_answer_ = false;
  bool is_chunked_ = false;

  std::deque<std::string> output_;
  std::size_t sent_of_first_ = 0;
  std::size_t sent_ = 0;  // Since the deadline was set.
  std::chrono::nanoseconds send_deadline_ = EventLoop::kNever;
};

// Pages that monitors ask for, and that are answered whatever else goes on.
bool IsForMonitors(const HttpRequest& request);

}  // namespace firn::server
