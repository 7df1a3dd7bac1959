// SPDX-License-Identifier: Apache-2.0
#include "cli/node/node.h"

#include <utility>

#include "base/check.h"
#include "base/printable.h"
#include "cli/node/reply_code.h"

namespace firn::node {

void Node::On(std::string type, Handler handler) {
  const bool is_new = type != "init" && handlers_.emplace(type, std::move(handler)).second;
  FIRN_CHECK(is_new, type);
}

Result<void> Node::Answer(std::string_view line, std::string& out) {
  FIRN_TRY_ASSIGN(const JsonMessage message, ParseMessage(line));
  const std::size_t start = out.size();
  Result<Reply> result = Dispatch(message);
  const bool is_data = result.has_value();
  if (!AppendReply(message, std::move(result), out) && is_data) {
    out.resize(start);
    AppendReply(message,
                Error{ErrorCode::kUnsupported,
                      "the value is not UTF-8, so JSON cannot hold it: read it with 'firn get'"},
                out);
  }
  ++next_message_id_;
  out += '\n';
  return {};
}

bool Node::AppendReply(const JsonMessage& message, Result<Reply> result, std::string& out) const {
  Reply body = {{"type", result ? message.body["type"].get<std::string>() + "_ok" : "error"},
                {"in_reply_to", message.id}};
  if (result) {
    // Growing an ordered object would copy its values, which can be large.
    body.get_ref<Reply::object_t&>().reserve(body.size() + result->size() + 1);
    for (const auto& field : result->items()) {
      body[field.key()] = std::move(field.value());
    }
  } else {
    body["code"] = ReplyCodeOf(result.error().code);
    body["text"] = result.error().context;
  }
  body["msg_id"] = next_message_id_;
  // Before `init`, the node replies under the name it was addressed by.
  return AppendJson(out, {{"src", id_.empty() ? message.destination : id_},
                          {"dest", message.source},
                          {"body", std::move(body)}});
}

Result<Reply> Node::Dispatch(const JsonMessage& message) {
  if (message.fault) {
    return Error{ErrorCode::kInvalidArgument, *message.fault};
  }
  const Request request(message.body);
  FIRN_TRY_ASSIGN(const std::string_view type, request.Text("type"));
  if (type == "init") {
    return Initialise(request);
  }
  const auto handler = handlers_.find(type);
  if (handler == handlers_.end()) {
    return Error{ErrorCode::kUnsupported, "unknown message type " + Printable(type)};
  }
  if (id_.empty()) {
    return Error{ErrorCode::kBusy, "not initialised: send init first"};
  }
  return handler->second(request);
}

Result<Reply> Node::Initialise(const Request& request) {
  FIRN_TRY_ASSIGN(const std::string_view id, request.Text("node_id"));
  FIRN_TRY(request.Array("node_ids", "string"));
  if (id.empty()) {
    return Error{ErrorCode::kInvalidArgument, "field node_id is empty"};
  }
  if (!id_.empty() && id != id_) {
    return Error{ErrorCode::kInvalidArgument, "already initialised as " + Printable(id_)};
  }
  id_ = id;
  return Reply::object();
}

}  // namespace firn::node
