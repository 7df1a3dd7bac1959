// SPDX-License-Identifier: Apache-2.0
//
// What a client asks over HTTP, and what it is answered.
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

// --- Http message.

// Names of headers, hosts and the like: of ASCII alone, whatever the locale.
constexpr char LowerCaseOf(char c) {
  return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
}
constexpr bool EqualsIgnoringCase(std::string_view a, std::string_view b) {
  return std::ranges::equal(a, b, {}, LowerCaseOf, LowerCaseOf);
}

struct HttpRequest {
  std::string method{};
  std::string path{};   // Without scheme, host and query, as the client wrote it.
  std::string query{};  // What follows the question mark.
  std::vector<std::pair<std::string, std::string>> headers{};  // Names in lower case.
  std::string body{};

  // Who asks. The transport alone fills these in.
  std::string certificate_name{};  // Common name of the verified client certificate; empty: none.
  std::string address{};           // Of the client, without its port.

  // The first value under a name in lower case; empty: there is none.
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

// --- Http limits.
//
// What a client of an HTTP port may cost before anybody knows who it is; docs/protocol/http.md
// tells clients. Each limit is checked before the memory or the time is spent.

struct HttpLimits {
  std::size_t header_bytes_max = std::size_t{32} << 10;  // Request line and headers. Above: 431.
  std::size_t headers_max = 100;                         // 431.
  std::size_t body_bytes_max = std::size_t{1} << 20;     // 413.
  // Of the bodies that are being received on all connections. Above: 503.
  std::size_t bodies_bytes_max = std::size_t{128} << 20;

  // From the connection, or the first byte of a later request, to the end of the headers; TLS
  // counts.
  std::chrono::milliseconds header_time{10'000};
  std::chrono::milliseconds body_time{60'000};   // For the whole body.
  std::chrono::milliseconds idle_time{300'000};  // Between two requests.

  // A client has to take `send_bytes_min`, or all that waits for it, in each `send_time`.
  std::chrono::milliseconds send_time{30'000};
  std::size_t send_bytes_min = std::size_t{64} << 10;
  std::size_t stream_bytes_max = std::size_t{256} << 10;  // Of a stream, that wait for its client.

  // At these numbers, the connection that has waited longest for its client makes room.
  std::size_t connections_max = 8'000;
  std::size_t connections_per_address_max = 4'000;
  // Where all are being answered, so many more are taken to ask for pages of monitors; other
  // requests get 503.
  std::size_t spare_connections = 64;

  std::chrono::milliseconds stop_time{2'000};  // To finish answers when the server stops.
};

// --- Origin.
//
// Browsers let a page send requests to any address that its reader can reach, this one included.

// Whether a browser says that a page of another origin sends the request. Programs say neither.
bool IsFromAnotherOrigin(const HttpRequest& request);

// --- Request parser.
//
// Takes the bytes of a connection apart into requests of HTTP/1.1 and 1.0 (RFC 9112), one at a
// time. What two parsers could read differently is refused: a request that cannot be framed beyond
// doubt ends its connection.

class RequestParser {
 public:
  enum class State : std::uint8_t {
    kHeaders,   // Needs more bytes for the request line and headers.
    kBody,      // Has the headers, and needs more bytes for the body.
    kComplete,  // TakeRequest has a request.
    kRefused,   // For ever; `refusal` says why.
  };
  struct ParseError {
    int status = 400;
    std::string reason;
  };

  // `limits` outlives the parser.
  explicit RequestParser(const HttpLimits& limits);
  RequestParser(const RequestParser&) = delete;
  RequestParser& operator=(const RequestParser&) = delete;

  // Takes bytes until the state changes or they are used up. Returns how many it took.
  std::size_t Feed(std::string_view bytes);

  State state() const { return state_; }
  const ParseError& refusal() const { return refusal_; }
  // Whether a byte of the request has come.
  bool has_begun() const { return header_bytes_ > 0; }
  // In kBody: the client waits to be told that it may send the body.
  bool awaits_continue() const { return awaits_continue_; }
  std::size_t body_bytes() const { return request_.body.size(); }

  // Of a complete request.
  bool keeps_alive() const { return keeps_alive_; }
  bool is_http_1_0() const { return is_http_1_0_; }
  // Once; the parser is ready for the next.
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

  // Of the request that is being taken apart.
  HttpRequest request_;
  std::string target_;
  std::size_t header_bytes_ = 0;
  std::size_t framing_bytes_ = 0;  // Of a chunked body, that are not its content,
  std::size_t chunks_ = 0;         // and how many chunks they frame.
  char last_ = 0;                  // Byte of the headers.
  bool is_in_value_ = false;
  bool has_headers_ = false;  // Fields that follow are trailers, which nobody reads.
  bool is_whole_ = false;
  bool is_http_1_0_ = false;
  bool keeps_alive_ = false;
  bool awaits_continue_ = false;
};

// --- Response writer.
//
// Answers one request, at once or later: a whole response by Send, or a stream by Begin, Write and
// End. Nothing waits here: who writes a stream asks for room first. Thread-safe.
//
// Whoever drops a writer before its end cuts the answer short, and the connection with it.

class ResponseWriter {
 public:
  // Called in the loop's thread: short, and without waiting.
  struct Events {
    std::function<void()> has_room_again;  // HasRoom has said no, and now says yes.
    // The client has gone or the server stops: end the answer. Once; perhaps within Listen.
    std::function<void()> cancelled;
  };
  void Listen(Events events) FIRN_EXCLUDES(mutex_);

  void Send(HttpResponse response) FIRN_EXCLUDES(mutex_);

  void Begin(HttpResponse response) FIRN_EXCLUDES(mutex_);  // Its body is the first part.
  void Write(std::string part) FIRN_EXCLUDES(mutex_);
  void End() FIRN_EXCLUDES(mutex_);
  // Whether more should be written now. A part may be larger than the room.
  bool HasRoom() FIRN_EXCLUDES(mutex_);

 private:
  friend class HttpConnection;

  // What came since the last time.
  struct News {
    std::optional<HttpResponse> response{};
    bool is_stream = false;
    std::string parts{};
    bool has_ended = false;
    bool was_dropped = false;
  };

  // `wake` tells the connection to Take, and is called once until it does.
  ResponseWriter(std::size_t room, std::function<void()> wake)
      : room_(room), wake_(std::move(wake)) {}
  // For the one who answers.
  static std::shared_ptr<ResponseWriter> HandleOf(const std::shared_ptr<ResponseWriter>& writer);
  News Take() FIRN_EXCLUDES(mutex_);
  void Cancel() FIRN_EXCLUDES(mutex_);
  // Nothing is taken any more.
  void Close() FIRN_EXCLUDES(mutex_);

  void Finish(bool was_dropped) FIRN_EXCLUDES(mutex_);
  bool Wakes() FIRN_REQUIRES(mutex_) { return !is_closed_ && !std::exchange(is_woken_, true); }

  const std::size_t room_;
  const std::function<void()> wake_;
  Mutex mutex_;
  Events events_ FIRN_GUARDED_BY(mutex_);
  News news_ FIRN_GUARDED_BY(mutex_);
  bool has_ended_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_woken_ FIRN_GUARDED_BY(mutex_) = false;
  bool was_full_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_cancelled_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_closed_ FIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace firn::server
