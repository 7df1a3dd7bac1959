// SPDX-License-Identifier: Apache-2.0
//
// llhttp tokenizes in strict mode, but accepts some input that the RFC leaves open or that proxies
// interpret differently: folded lines, codings other than chunked, and empty field names. We reject
// those here.
#include "rpc/http/request_parser.h"

#include <algorithm>
#include <iterator>
#include <string_view>
#include <utility>

#include "base/text/ascii.h"
#include "limits/limit.h"

namespace firn::rpc {

namespace {

// Allowance for a chunk's size and CRLFs. Leading zeros, extensions and trailers beyond it count
// against the header limit.
constexpr std::size_t kChunkFramingBytes = 16;

}  // namespace

struct RequestParser::Callbacks {
  static RequestParser& Of(llhttp_t* parser) { return *static_cast<RequestParser*>(parser->data); }

  static int OnTarget(llhttp_t* parser, const char* at, std::size_t size) {
    Of(parser).target_.append(at, size);
    return 0;
  }

  static int OnName(llhttp_t* parser, const char* at, std::size_t size) {
    RequestParser& self = Of(parser);
    if (self.has_headers_) {
      return 0;
    }
    auto& headers = self.request_.headers;
    if (headers.empty() || std::exchange(self.is_in_value_, false)) {
      if (headers.size() == self.limits_.headers_max) {
        NoteLimitReached(Limit::kHeaderSize);
        self.Refuse(431, "more than " + std::to_string(headers.size()) + " headers");
        return HPE_USER;
      }
      headers.emplace_back();
    }
    std::transform(at, at + size, std::back_inserter(headers.back().first), text::LowerCaseOf);
    return 0;
  }

  static int OnValue(llhttp_t* parser, const char* at, std::size_t size) {
    RequestParser& self = Of(parser);
    if (!self.has_headers_) {
      self.is_in_value_ = true;
      self.request_.headers.back().second.append(at, size);
    }
    return 0;
  }

  // Ignores upgrade requests, such as curl's for HTTP/2.
  static int OnHeaders(llhttp_t* parser) {
    Of(parser).has_headers_ = true;
    parser->upgrade = 0;
    return HPE_PAUSED;
  }

  static int OnChunk(llhttp_t* parser) {
    RequestParser& self = Of(parser);
    ++self.chunks_;
    if (parser->content_length > self.limits_.body_bytes_max - self.request_.body.size()) {
      self.CheckLength();
      return HPE_USER;
    }
    return 0;
  }

  static int OnBody(llhttp_t* parser, const char* at, std::size_t size) {
    Of(parser).request_.body.append(at, size);
    return 0;
  }

  static int OnEnd(llhttp_t* parser) {
    Of(parser).is_complete_ = true;
    Of(parser).keeps_alive_ = llhttp_should_keep_alive(parser) == 1;
    return HPE_PAUSED;
  }

  static const llhttp_settings_t* All() {
    static const llhttp_settings_t all = [] {
      llhttp_settings_t settings;
      llhttp_settings_init(&settings);
      settings.on_url = OnTarget;
      settings.on_header_field = OnName;
      settings.on_header_value = OnValue;
      settings.on_headers_complete = OnHeaders;
      settings.on_chunk_header = OnChunk;
      settings.on_body = OnBody;
      settings.on_message_complete = OnEnd;
      return settings;
    }();
    return &all;
  }
};

RequestParser::RequestParser(const HttpLimits& limits) : limits_(limits) {
  llhttp_init(&parser_, HTTP_REQUEST, Callbacks::All());
  parser_.data = this;
}

std::size_t RequestParser::Feed(std::string_view bytes) {
  switch (state_) {
    case State::kHeaders: return FeedHeaders(bytes);
    case State::kBody: return FeedBody(bytes);
    case State::kComplete:
    case State::kRefused: break;
  }
  return 0;
}

std::size_t RequestParser::Execute(std::string_view bytes) {
  const llhttp_errno_t result = llhttp_execute(&parser_, bytes.data(), bytes.size());
  if (result == HPE_OK) {
    return bytes.size();
  }
  const char* stopped = llhttp_get_error_pos(&parser_);
  if (result == HPE_PAUSED) {
    llhttp_resume(&parser_);
  } else if (state_ != State::kRefused) {
    Refuse(400, llhttp_get_error_reason(&parser_));
  }
  return static_cast<std::size_t>(stopped - bytes.data());
}

std::size_t RequestParser::FeedHeaders(std::string_view bytes) {
  const std::string_view part = bytes.substr(0, limits_.header_bytes_max - header_bytes_);
  const std::size_t taken = Execute(part);
  header_bytes_ += taken;
  for (const char c : part.substr(0, taken)) {
    if (std::exchange(last_, c) == '\n' && (c == ' ' || c == '\t')) {
      Refuse(400, "folded header lines are not supported");
    }
  }
  if (has_headers_ && state_ != State::kRefused) {
    state_ = State::kBody;
    CheckHeaders();
    if (state_ == State::kBody) {
      FeedBody({});  // The body may be empty.
    }
  } else if (header_bytes_ == limits_.header_bytes_max) {
    NoteLimitReached(Limit::kHeaderSize);
    Refuse(431, "request line and headers exceed " + std::to_string(header_bytes_) + " bytes");
  }
  return taken;
}

std::size_t RequestParser::FeedBody(std::string_view bytes) {
  const std::size_t before = request_.body.size();
  const std::size_t taken = Execute(bytes);
  framing_bytes_ += taken - (request_.body.size() - before);
  if (framing_bytes_ > limits_.header_bytes_max + chunks_ * kChunkFramingBytes) {
    Refuse(400, "chunk framing exceeds " + std::to_string(limits_.header_bytes_max) + " bytes");
  }
  if (is_complete_ && state_ == State::kBody) {
    state_ = State::kComplete;
  }
  return taken;
}

void RequestParser::CheckHeaders() {
  if (parser_.http_major != 1 || parser_.http_minor > 1) {
    return Refuse(505, "only HTTP/1.1 and HTTP/1.0 are supported");
  }
  is_http_1_0_ = parser_.http_minor == 0;
  if (parser_.method == HTTP_CONNECT) {
    return Refuse(501, "CONNECT is not supported");
  }
  const auto count = [this](std::string_view name) {
    return std::ranges::count(request_.headers, name, &std::pair<std::string, std::string>::first);
  };
  if (count("") != 0) {
    return Refuse(400, "empty header name");
  }
  if (count("host") > 1) {  // Some health checks send none.
    return Refuse(400, "only one Host header is allowed");
  }
  if (const auto codings = count("transfer-encoding"); codings != 0) {
    if (is_http_1_0_) {
      return Refuse(400, "Transfer-Encoding requires HTTP/1.1");
    }
    if (codings > 1 || !text::EqualsIgnoringCase(request_.Header("transfer-encoding"), "chunked")) {
      return Refuse(501, "only Transfer-Encoding: chunked is supported");
    }
  }
  if (count("content-length") != 0 && request_.Header("content-length").empty()) {
    return Refuse(400, "Content-Length is empty");
  }
  CheckLength();
  CheckExpectation();
  request_.method = llhttp_method_name(static_cast<llhttp_method_t>(parser_.method));
  SplitTarget();
}

// Checks the declared length of the body or its next chunk.
void RequestParser::CheckLength() {
  if (parser_.content_length > limits_.body_bytes_max - request_.body.size()) {
    NoteLimitReached(Limit::kMessageSize);
    Refuse(413, "request body exceeds " + std::to_string(limits_.body_bytes_max) + " bytes");
  }
}

void RequestParser::CheckExpectation() {
  const std::string_view expected = request_.Header("expect");
  if (expected.empty() || is_http_1_0_) {
    return;
  }
  if (!text::EqualsIgnoringCase(expected, "100-continue")) {
    return Refuse(417, "only Expect: 100-continue is supported");
  }
  awaits_continue_ = true;
}

// Accepts absolute-form targets, which some proxies forward unchanged.
void RequestParser::SplitTarget() {
  std::string_view rest = target_;
  if (const std::size_t scheme = rest.find("://");
      !rest.starts_with('/') && scheme != std::string_view::npos) {
    rest.remove_prefix(scheme + 3);
    rest.remove_prefix(std::min(rest.find_first_of("/?"), rest.size()));
  }
  const std::size_t mark = std::min(rest.find('?'), rest.size());
  request_.path = mark == 0 ? "/" : rest.substr(0, mark);
  request_.query = rest.substr(std::min(mark + 1, rest.size()));
}

void RequestParser::Refuse(int status, std::string reason) {
  if (state_ != State::kRefused) {
    state_ = State::kRefused;
    error_ = {.status = status, .reason = std::move(reason)};
  }
}

HttpRequest RequestParser::TakeRequest() {
  HttpRequest request = std::exchange(request_, {});
  llhttp_reset(&parser_);
  state_ = State::kHeaders;
  target_.clear();
  header_bytes_ = 0;
  framing_bytes_ = 0;
  chunks_ = 0;
  last_ = 0;
  is_in_value_ = false;
  has_headers_ = false;
  is_complete_ = false;
  awaits_continue_ = false;
  return request;
}

}  // namespace firn::rpc
