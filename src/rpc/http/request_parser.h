// SPDX-License-Identifier: Apache-2.0
//
// Parses HTTP/1.1 and 1.0 requests (RFC 9112), one at a time. Rejects input that two parsers could
// interpret differently: ambiguous framing closes the connection.
#pragma once

#include <llhttp.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "rpc/http/http_limits.h"
#include "rpc/http/http_message.h"

namespace firn::rpc {

class RequestParser {
 public:
  enum class State : std::uint8_t {
    kHeaders,   // Needs more bytes for the request line and headers.
    kBody,      // Has the headers, and needs more bytes for the body.
    kComplete,  // TakeRequest has a request.
    kRefused,   // Terminal; see error().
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
  const ParseError& error() const { return error_; }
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
  ParseError error_;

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

}  // namespace firn::rpc
