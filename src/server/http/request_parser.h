// SPDX-License-Identifier: Apache-2.0
//
// Takes the bytes of a connection apart into requests of HTTP/1.1 and 1.0 (RFC 9112), one at a
// time. What two parsers could read differently is refused: a request that cannot be framed beyond
// doubt ends its connection.
#pragma once

#include <llhttp.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "server/http/http_limits.h"
#include "server/http/http_message.h"

namespace firn::server {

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

}  // namespace firn::server
