// SPDX-License-Identifier: Apache-2.0
//
// Whole HTTP/2 connections. Whatever a client sends, and whenever the server's timers, handlers and
// shutdown intervene, every call ends and returns its memory to the budget. The input is what
// follows the connection preface; the bytes FE FE and one more stand for an event on the server.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/check.h"
#include "rpc/http/http2_request.h"
#include "rpc/http2_testing.h"
#include "server/service/standard_services.h"

namespace {

void Intervene(firn::rpc::TestSession& server, unsigned char event) {
  switch (event % 8) {
    case 0: return server.AnswerHeld();
    case 1: return server.Advance(std::chrono::seconds(event));
    case 2: return server.session().GoAway();
    case 3: return server.session().BeginDrain();
    case 4: return;  // No event: only splits the input.
    default: server.TakeOutput(std::size_t{event} * event);
  }
}

// The size of the body chooses between a response, a stream that ends, and a dropped one.
void Echo(const firn::rpc::HttpRequest& request,
          const std::shared_ptr<firn::rpc::ResponseWriter>& writer) {
  if (request.body.size() % 3 == 0) {
    return writer->Send({.body = request.body});
  }
  writer->Begin({.body = request.path});
  if (request.body.size() % 3 == 1) {
    writer->End();
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static const google::protobuf::LogSilencer silencer;
  std::string_view input(reinterpret_cast<const char*>(data), size);
  firn::rpc::RequestBudget budget{100'000};
  firn::rpc::SessionOptions options{
      .message_bytes_max = 60'000, .metadata_bytes_max = 500, .streams_max = 8};
  options.http = firn::rpc::MakeHttpCallFactory({Echo, 20'000, budget});
  firn::server::StandardServices services(options.methods, {}, true);
  {
    firn::rpc::TestSession server(budget, options);
    server.session().Receive("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
    for (;;) {
      const std::string_view piece = input.substr(0, input.find("\xfe\xfe"));
      server.session().Receive(piece);
      if (piece.size() + 3 > input.size() || server.session().has_failed()) {
        break;
      }
      Intervene(server, static_cast<unsigned char>(input[piece.size() + 2]));
      input.remove_prefix(piece.size() + 3);
    }
    server.TakeOutput(100'000);
  }
  FIRN_CHECK(budget.used == 0);
  return 0;
}
