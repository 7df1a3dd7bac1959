// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/json_encoding.h"

#include <google/protobuf/util/json_util.h>

#include <utility>

#include "base/text/ascii.h"
#include "json/json_value.h"

namespace firn::server {

int HttpStatusOf(rpc::RpcCode code) {
  switch (code) {
    case rpc::RpcCode::kOk: return 200;
    case rpc::RpcCode::kInvalidArgument:
    case rpc::RpcCode::kFailedPrecondition:
    case rpc::RpcCode::kOutOfRange: return 400;
    case rpc::RpcCode::kUnauthenticated: return 401;
    case rpc::RpcCode::kPermissionDenied: return 403;
    case rpc::RpcCode::kNotFound: return 404;
    case rpc::RpcCode::kCancelled: return 499;
    case rpc::RpcCode::kAlreadyExists:
    case rpc::RpcCode::kAborted: return 409;
    case rpc::RpcCode::kResourceExhausted: return 429;
    case rpc::RpcCode::kUnimplemented: return 501;
    case rpc::RpcCode::kUnavailable: return 503;
    case rpc::RpcCode::kDeadlineExceeded: return 504;
    default: return 500;
  }
}

std::string ToJson(const google::protobuf::Message& message) {
  google::protobuf::util::JsonPrintOptions options;
  options.preserve_proto_field_names = true;
  std::string json;
  static_cast<void>(google::protobuf::util::MessageToJsonString(message, &json, options));
  json.shrink_to_fit();  // The budget counts only its size.
  return json;
}

rpc::RpcStatus FromJson(std::string_view json, google::protobuf::Message& message) {
  if (text::Trim(json).empty()) {
    return rpc::RpcStatus{};
  }
  google::protobuf::util::JsonParseOptions options;
  options.ignore_unknown_fields = true;  // As etcd does: a client may be newer.
  const auto parsed =
      google::protobuf::util::JsonStringToMessage({json.data(), json.size()}, &message, options);
  return parsed.ok()
             ? rpc::RpcStatus{}
             : rpc::RpcStatus{rpc::RpcCode::kInvalidArgument, std::string(parsed.message())};
}

rpc::HttpResponse JsonFailure(const rpc::RpcStatus& status) {
  return {.status = HttpStatusOf(status.code),
          .body = JsonObject{{"error", status.message},
                             {"message", status.message},
                             {"code", static_cast<int>(status.code)}}
                      .Text()};
}

std::string StreamFailure(const rpc::RpcStatus& status) {
  const JsonObject error = {{"code", static_cast<int>(status.code)},
                            {"message", status.message},
                            {"grpc_code", static_cast<int>(status.code)},
                            {"http_code", HttpStatusOf(status.code)}};
  return JsonObject{{"error", error}}.Text() + "\n";
}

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
