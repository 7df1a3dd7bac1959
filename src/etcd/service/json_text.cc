// SPDX-License-Identifier: Apache-2.0
#include "etcd/service/json_text.h"

#include <google/protobuf/util/json_util.h>

#include <utility>

#include "etcd/service/etcd_node.h"

namespace firn::server {
namespace {

using google::protobuf::Message;

// As etcd's gateway maps them.
int HttpStatusOf(RpcCode code) {
  switch (code) {
    case RpcCode::kOk: return 200;
    case RpcCode::kInvalidArgument:
    case RpcCode::kOutOfRange: return 400;
    case RpcCode::kUnauthenticated: return 401;
    case RpcCode::kPermissionDenied: return 403;
    case RpcCode::kNotFound: return 404;
    case RpcCode::kCancelled: return 408;
    case RpcCode::kAlreadyExists:
    case RpcCode::kAborted: return 409;
    case RpcCode::kFailedPrecondition: return 412;
    case RpcCode::kResourceExhausted: return 429;
    case RpcCode::kUnimplemented: return 501;
    case RpcCode::kUnavailable: return 503;
    case RpcCode::kDeadlineExceeded: return 504;
    default: return 500;
  }
}

}  // namespace

std::string ToJson(const Message& message) {
  google::protobuf::util::JsonPrintOptions options;
  options.preserve_proto_field_names = true;
  std::string json;
  static_cast<void>(google::protobuf::util::MessageToJsonString(message, &json, options));
  return json;
}

// No body is an empty object.
RpcStatus FromJson(std::string_view json, Message& message) {
  if (json.find_first_not_of(" \t\r\n") == std::string_view::npos) {
    return RpcStatus{};
  }
  google::protobuf::util::JsonParseOptions options;
  options.ignore_unknown_fields = true;  // As etcd does: a client may be newer.
  const auto parsed = google::protobuf::util::JsonStringToMessage(
      google::protobuf::StringPiece(json.data(), json.size()), &message, options);
  return parsed.ok() ? RpcStatus{}
                     : RpcStatus{RpcCode::kInvalidArgument, std::string(parsed.message())};
}

// A text as JSON has it, with its quotes.
std::string Quoted(const std::string& text) {
  etcdserverpb::LeaseGrantResponse holder;
  holder.set_error(text);
  const std::string json = ToJson(holder);  // {"error":"…"}
  constexpr std::string_view kBefore = "{\"error\":";
  return text.empty() ? "\"\"" : json.substr(kBefore.size(), json.size() - kBefore.size() - 1);
}

HttpResponse Failure(const RpcStatus& status) {
  const std::string text = Quoted(status.message);
  return {.status = HttpStatusOf(status.code),
          .body = "{\"error\":" + text + ",\"message\":" + text +
                  ",\"code\":" + std::to_string(static_cast<int>(status.code)) + "}"};
}

std::string StreamFailure(const RpcStatus& status) {
  const int http = HttpStatusOf(status.code);
  return "{\"error\":{\"grpc_code\":" + std::to_string(static_cast<int>(status.code)) +
         ",\"http_code\":" + std::to_string(http) + ",\"message\":" + Quoted(status.message) +
         "}}\n";
}

// The next object of a body that has several, one after another; empty: there is none.
std::string_view TakeObject(std::string_view& text) {
  int depth = 0;
  bool is_text = false;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (is_text) {
      i += c == '\\' ? 1 : 0;
      is_text = c != '"';
    } else if (c == '"') {
      is_text = true;
    } else if (c == '{') {
      ++depth;
    } else if (c == '}' && --depth == 0) {
      const std::string_view object = text.substr(0, i + 1);
      text.remove_prefix(i + 1);
      return object;
    }
  }
  return std::exchange(text, {});
}

}  // namespace firn::server
