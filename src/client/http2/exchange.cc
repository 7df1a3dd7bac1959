// SPDX-License-Identifier: Apache-2.0
#include "client/http2/exchange.h"

namespace firn::client::http2 {

Attempt Exchange::TakeResult() {
  if (is_streaming && response.has_message()) {
    return {.response = response.TakeMessage()};
  }
  if (end->code != rpc::RpcCode::kOk || outgoing.ends_when_sent) {
    return *end;
  }
  Attempt result{.is_end = is_streaming, .has_begun = true};
  result.trailers = std::move(end->trailers);
  const bool is_complete = has_many_responses() || response.has_message();
  if (response.has_message()) {
    result.response = response.TakeMessage();
  }
  if (!is_complete || response.has_data()) {
    return {.code = rpc::RpcCode::kInternal,
            .text = "malformed response: a message is missing, truncated or unexpected",
            .has_begun = true};
  }
  return result;
}

}  // namespace firn::client::http2
