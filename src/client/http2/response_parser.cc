// SPDX-License-Identifier: Apache-2.0
#include "client/http2/response_parser.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <utility>

#include "base/rpc_encoding.h"
#include "base/text/percent.h"

namespace firn::client::http2 {

namespace {

constexpr std::size_t kHeaderBytesMax = std::size_t{64} << 10;
constexpr std::size_t kHeaderOverheadBytes = 32;     // As HPACK counts.
constexpr std::size_t kMessageBytesMax = INT32_MAX;  // Protobuf's limit.
// A longer message gets its memory only as its bytes arrive.
constexpr std::size_t kReservedBytesMax = std::size_t{4} << 20;

unsigned ParseStatus(std::string_view text) {
  unsigned number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  const bool is_valid = error == std::errc() && end == text.data() + text.size();
  return is_valid ? number : static_cast<unsigned>(rpc::RpcCode::kUnknown);
}

// gRPC specifies this mapping for the responses of proxies.
rpc::RpcCode CodeOfHttpStatus(unsigned status) {
  switch (status) {
    case 400: return rpc::RpcCode::kInternal;
    case 401: return rpc::RpcCode::kUnauthenticated;
    case 403: return rpc::RpcCode::kPermissionDenied;
    case 404: return rpc::RpcCode::kUnimplemented;
    case 413:  // A proxy refuses the size of the body or the headers.
    case 431: return rpc::RpcCode::kInvalidArgument;
    case 429:
    case 502:
    case 503:
    case 504: return rpc::RpcCode::kUnavailable;
    default: return rpc::RpcCode::kUnknown;
  }
}

}  // namespace

void ResponseParser::AddHeader(std::string_view name, std::string_view value) {
  header_bytes_ += name.size() + value.size() + kHeaderOverheadBytes;
  if (header_bytes_ > kHeaderBytesMax) {
    defect_ = "its headers exceed 64 KiB";
  } else if (name == ":status") {
    http_status_ = ParseStatus(value);
  } else if (name == "content-type") {
    is_grpc_ = value.starts_with("application/grpc");
  } else if (name == "grpc-status") {
    // A code that gRPC does not define must not wrap around to one that it does.
    code_ = static_cast<rpc::RpcCode>(std::min(ParseStatus(value), 255U));
  } else if (name == "grpc-message") {
    text_ = text::PercentDecode(value).value_or(std::string(value));
  } else if (!name.starts_with("grpc-")) {
    metadata_.emplace_back(name, rpc::DecodeMetadataValue(name, value));
  }
}

void ResponseParser::AddData(std::string_view bytes) {
  if (!is_grpc_ || http_status_ != 200 || is_malformed()) {
    return;
  }
  backlog_.append(bytes.substr(Fill(bytes)));
}

std::size_t ResponseParser::Fill(std::string_view bytes) {
  const std::string_view head = bytes.substr(0, rpc::kMessagePrefixBytes - prefix_.size());
  prefix_.append(head);
  if (prefix_.size() < rpc::kMessagePrefixBytes) {
    return head.size();
  }
  if (!length_) {
    const std::size_t length = rpc::DecodeMessageLength(prefix_);
    if (prefix_.front() != 0 || length > kMessageBytesMax) {
      defect_ = prefix_.front() != 0 ? "a message is compressed" : "a message exceeds 2 GiB";
      return bytes.size();
    }
    length_ = length;
    message_.reserve(std::min(length, kReservedBytesMax));
  }
  const std::string_view body = bytes.substr(head.size(), *length_ - message_.size());
  message_.append(body);
  return head.size() + body.size();
}

std::string ResponseParser::TakeMessage() {
  std::string message = std::exchange(message_, {});
  prefix_.clear();
  length_.reset();
  backlog_used_ += Fill(std::string_view(backlog_).substr(backlog_used_));
  if (backlog_used_ == backlog_.size()) {
    backlog_.clear();
    backlog_used_ = 0;
  }
  return message;
}

Attempt ResponseParser::Finish() {
  if (is_malformed()) {
    return {.code = rpc::RpcCode::kInternal, .text = std::string("malformed response: ") + defect_};
  }
  if (!code_ || (code_ == rpc::RpcCode::kOk && http_status_ != 200)) {
    return {.code = CodeOfHttpStatus(http_status_),
            .text = "received HTTP status " + std::to_string(http_status_) +
                    " without a gRPC status; check the address and any proxy in front of the node"};
  }
  if (code_ == rpc::RpcCode::kOk) {
    return {.trailers = std::move(metadata_)};
  }
  Attempt failed{.code = *code_, .text = std::move(text_), .detail = ReadErrorDetail(metadata_)};
  failed.trailers = std::move(metadata_);
  return failed;
}

}  // namespace firn::client::http2
