// SPDX-License-Identifier: Apache-2.0
//
// What a server sends to the client's HTTP/2 session. The first byte sets the size of each read,
// and the second says after which read a call is cancelled.
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "client/http2/client_session.h"

namespace firn::client::http2 {
namespace {

void TakeStreamedMessages(ClientSession& session, Exchange& exchange) {
  while (exchange.is_streaming && exchange.response.has_message()) {
    exchange.TakeResult();
    if (!exchange.end) {
      session.Resume(exchange);
    }
  }
}

void RunClientSession(std::size_t read_size, int reads_until_cancel, std::string_view input) {
  ReadyList ready;
  ClientSession session({.authority = "a:1"}, ready);
  std::vector<ExchangePtr> exchanges;
  for (std::size_t i = 0; i < 4; ++i) {
    // The last request exceeds the initial window.
    OutgoingRequest outgoing{.path = "/a/b", .request = std::string(i == 3 ? 70'000 : i, 'r')};
    session.Add(exchanges.emplace_back(std::make_shared<Exchange>(std::move(outgoing), i == 1)));
  }
  for (std::size_t at = 0; at < input.size(); at += read_size) {
    std::string output;
    if (!session.Produce({}, output) || !session.Receive(input.substr(at, read_size))) {
      break;
    }
    TakeStreamedMessages(session, *exchanges[1]);
    if (--reads_until_cancel == 0 && !exchanges[3]->end) {
      session.Abort(*exchanges[3], {.code = rpc::RpcCode::kCancelled});
    }
  }
  session.AbortAll({.code = rpc::RpcCode::kUnavailable});
  for (const ExchangePtr& exchange : exchanges) {
    FIRN_CHECK(exchange->end.has_value());
    const Attempt result = exchange->TakeResult();
    FIRN_CHECK(result.was_sent || (result.code != rpc::RpcCode::kOk && !result.has_begun));
    FIRN_CHECK(result.response.size() <= input.size());
  }
}

}  // namespace
}  // namespace firn::client::http2

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size >= 2) {
    firn::client::http2::RunClientSession(std::size_t{data[0]} + 1, data[1],
                                          {reinterpret_cast<const char*>(data) + 2, size - 2});
  }
  return 0;
}
