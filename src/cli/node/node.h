// SPDX-License-Identifier: Apache-2.0
//
// The message dispatcher of `firn node` (docs/reference/line-protocol.md). Node turns a request
// line into a reply line. It deals with the envelope, message ids, errors and `init`, and leaves
// all other message types to handlers.
//
//   Node node;
//   node.On("echo", [](const Request& request) -> Result<Reply> {
//     FIRN_TRY_ASSIGN(const std::string_view text, request.Text("text"));
//     return Reply{{"text", text}};
//   });
//   node.Answer(line, out);
//
// Node does no I/O itself, and blocks only in its handlers. Not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "cli/node/json_message.h"
#include "cli/node/reply.h"
#include "cli/node/request.h"
#include "firn/result.h"

namespace firn::node {

class Node {
 public:
  // Returns the reply's fields. On error, the client gets its text and the code from ReplyCodeOf.
  using Handler = std::function<Result<Reply>(const Request& request)>;

  // Registers the handler for a new message type. Such messages are rejected before `init`.
  void On(std::string type, Handler handler);

  // Appends the reply and a newline to `out`. If no reply is possible, appends nothing and returns
  // kInvalidArgument.
  Result<void> Answer(std::string_view line, std::string& out);

 private:
  // Returns the result of AppendJson.
  bool AppendReply(const JsonMessage& message, Result<Reply> result, std::string& out) const;
  Result<Reply> Dispatch(const JsonMessage& message);
  Result<Reply> Initialise(const Request& request);

  std::map<std::string, Handler, std::less<>> handlers_;
  std::string id_;  // Empty before `init`.
  std::uint64_t next_message_id_ = 0;
};

}  // namespace firn::node
