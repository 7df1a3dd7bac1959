// SPDX-License-Identifier: Apache-2.0
//
// HTTP requests and responses, their limits, the request parser and the response writer.
#pragma once

#include <llhttp.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/mutex.h"

namespace firn::server {

// --- Messages.

// ASCII only and locale-independent, for header and host names.
constexpr char LowerCaseOf(char c) {
  return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
}
constexpr bool EqualsIgnoringCase(std::string_view a, std::string_view b) {
  return std::ranges::equal(a, b, {}, LowerCaseOf, LowerCaseOf);
}

class BodyCharge;

struct HttpRequest {
  std::string method{};
  std::string path{};   // As sent, without scheme, host and query.
  std::string query{};  // What follows the question mark.
  std::vector<std::pair<std::string, std::string>> headers{};  // Names in lower case.
  std::string body{};
  // Counts the body against the node's request budget for as long as the request exists.
  std::shared_ptr<BodyCharge> charge{};  // Null without a body or a budget.

  // The client's identity. Only the transport sets these.
  std::string certificate_name{};  // Common name of the verified client certificate; empty: none.
  std::string address{};           // Client address, without the port.

  // Returns the first value for the lower-case `name`, or "" if absent.
  std::string_view Header(std::string_view name) const {
    for (const auto& [each, value] : headers) {
      if (each == name) {
        return value;
      }
    }
    return {};
  }
};

struct HttpResponse {
  int status = 200;
  std::string type = "application/json";
  std::string body{};
};

// --- Limits.
//
// Bounds the resources that an unauthenticated client can use (docs/protocol/http.md). Each limit
// is checked before the memory or time is spent.

struct HttpLimits {
  std::size_t header_bytes_max = std::size_t{32} << 10;  // Request line and headers. Above: 431.
  std::size_t headers_max = 100;                         // 431.
  std::size_t body_bytes_max = std::size_t{1} << 20;     // 413.

  // Timeout from connecting (or a later request's first byte) to the end of the headers. Includes
  // the TLS handshake.
  std::chrono::milliseconds header_time{10'000};
  std::chrono::milliseconds body_time{60'000};   // For the whole body.
  std::chrono::milliseconds idle_time{300'000};  // Between two requests.

  // A client must read `send_bytes_min`, or all pending output, in each `send_time`.
  std::chrono::milliseconds send_time{30'000};
  std::size_t send_bytes_min = std::size_t{64} << 10;
  std::size_t stream_bytes_max = std::size_t{256} << 10;  // Buffered output per stream.

  // At these limits, the connection that has waited longest for its client is evicted.
  std::size_t connections_max = 8'000;
  std::size_t connections_per_address_max = 4'000;
  // Extra connections for monitoring when none can be evicted. Other requests on them get 503.
  std::size_t spare_connections = 64;

  std::chrono::milliseconds stop_time{2'000};  // Grace period for responses at shutdown.
};

// --- Cross-origin check.
//
// A web page can send requests to any address the browser can reach, including this server.

// Checks the Origin and Sec-Fetch-Site headers. Non-browser clients send neither.
bool IsFromAnotherOrigin(const HttpRequest& request);

// --- Request parser.
//
// Parses HTTP/1.1 and 1.0 requests (RFC 9112), one at a time. Rejects input that two parsers could
// interpret differently: ambiguous framing closes the connection.

class RequestParser {
 public:
  enum class State : std::uint8_t {
    kHeaders,   // Needs more bytes for the request line and headers.
    kBody,      // Has the headers, and needs more bytes for the body.
    kComplete,  // TakeRequest has a request.
    kRefused,   // Terminal; see refusal().
  };
  struct ParseError {
    int status = 400;
    std::string reason;
  };

  // `limits` outlives the parser.
  explicit RequestParser(const HttpLimits& limits);
  RequestParser(const RequestParser&) = delete;
  RequestParser& operator=(const RequestParser&) = delete;

  // Consumes bytes until the state changes or the input ends. Returns the number consumed.
  std::size_t Feed(std::string_view bytes);

  State state() const { return state_; }
  const ParseError& refusal() const { return refusal_; }
  // Whether any byte of the request has arrived.
  bool has_begun() const { return header_bytes_ > 0; }
  // In kBody, whether the client expects 100 Continue.
  bool awaits_continue() const { return awaits_continue_; }
  std::size_t body_bytes() const { return request_.body.size(); }

  // Valid in kComplete.
  bool keeps_alive() const { return keeps_alive_; }
  bool is_http_1_0() const { return is_http_1_0_; }
  // Returns the request and resets the parser for the next one.
  HttpRequest TakeRequest();

 private:
  struct Callbacks;

  std::size_t FeedHeaders(std::string_view bytes);
  std::size_t FeedBody(std::string_view bytes);
  std::size_t Execute(std::string_view bytes);
  void CheckHeaders();
  void CheckLength();
  void CheckExpectation();
  void SplitTarget();
  void Refuse(int status, std::string reason);

  const HttpLimits& limits_;
  llhttp_t parser_{};
  State state_ = State::kHeaders;
  ParseError refusal_;

  // State of the current request.
  HttpRequest request_;
  std::string target_;
  std::size_t header_bytes_ = 0;
  std::size_t framing_bytes_ = 0;  // Overhead of a chunked body.
  std::size_t chunks_ = 0;
  char last_ = 0;  // The previous header byte.
  bool is_in_value_ = false;
  bool has_headers_ = false;  // Later fields are trailers, which are ignored.
  bool is_complete_ = false;
  bool is_http_1_0_ = false;
  bool keeps_alive_ = false;
  bool awaits_continue_ = false;
};

// --- Response writer.
//
// Responds to one request, now or later, with Send or as a stream with Begin, Write and End. Never
// blocks, so streaming callers should check HasRoom first. Thread-safe.
//
// Dropping an unfinished writer aborts the response and closes the connection.

class ResponseWriter {
 public:
  // These run on the loop thread and must not block.
  struct Events {
    std::function<void()> has_room_again;  // HasRoom returned false and is now true.
    // The client left or the server is stopping: end the response. Called once, maybe in Listen.
    std::function<void()> cancelled;
  };
  void Listen(Events events) FIRN_EXCLUDES(mutex_);

  void Send(HttpResponse response) FIRN_EXCLUDES(mutex_);

  void Begin(HttpResponse response) FIRN_EXCLUDES(mutex_);  // Its body is the first part.
  void Write(std::string part) FIRN_EXCLUDES(mutex_);
  void End() FIRN_EXCLUDES(mutex_);
  // Whether the caller should write more now. A part may exceed the remaining space.
  bool HasRoom() FIRN_EXCLUDES(mutex_);

 private:
  friend class HttpConnection;

  // Output since the last Take.
  struct Output {
    std::optional<HttpResponse> response{};
    bool is_stream = false;
    std::string parts{};
    bool has_ended = false;
    bool was_dropped = false;
  };

  // `wake` asks the connection to call Take, at most once between Takes.
  ResponseWriter(std::size_t room, std::function<void()> wake)
      : room_(room), wake_(std::move(wake)) {}
  // Returns the handler's reference. Dropping it finishes the writer.
  static std::shared_ptr<ResponseWriter> HandleOf(const std::shared_ptr<ResponseWriter>& writer);
  Output Take() FIRN_EXCLUDES(mutex_);
  void Cancel() FIRN_EXCLUDES(mutex_);
  // Discards pending and future output.
  void Close() FIRN_EXCLUDES(mutex_);

  void Finish(bool was_dropped) FIRN_EXCLUDES(mutex_);
  bool Wakes() FIRN_REQUIRES(mutex_) { return !is_closed_ && !std::exchange(is_woken_, true); }

  const std::size_t room_;
  const std::function<void()> wake_;
  Mutex mutex_;
  Events events_ FIRN_GUARDED_BY(mutex_);
  Output output_ FIRN_GUARDED_BY(mutex_);
  bool has_ended_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_woken_ FIRN_GUARDED_BY(mutex_) = false;
  bool was_full_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_cancelled_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_closed_ FIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace firn::server
