// SPDX-License-Identifier: Apache-2.0
#include "rpc/http/http_server.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "limits/limit_testing.h"
#include "rpc/http/http_testing.h"
#include "rpc/read_pace.h"

namespace firn::rpc::http_server_test {
namespace {

using std::chrono::milliseconds;

std::string Post(const std::string& path, const std::string& body,
                 const std::string& headers = "") {
  return "POST " + path + " HTTP/1.1\r\nHost: x\r\n" + headers +
         "Content-Length: " + std::to_string(body.size()) + "\r\n\r\n" + body;
}
const std::string kLater = Post("/later", "");
const std::string kHealth = "GET /health HTTP/1.1\r\nHost: x\r\n\r\n";

TEST(HttpServer, AnswersPipelinedRequestsInOrder) {
  TestHttpServer server;
  const net::RawSocket client = server.Connect();
  ASSERT_TRUE(client.Write(kLater + Post("/a", "1") + Post("/b", "2")));
  server.Take().writer->Send({.status = 404, .body = "first"});
  const TestAnswer first = ReadHttp(client);
  EXPECT_EQ(first.status, 404);
  EXPECT_EQ(first.body, "first");
  EXPECT_EQ(ReadHttp(client).body, "POST /a [1] by '' at 127.0.0.1");
  EXPECT_EQ(ReadHttp(client).body, "POST /b [2] by '' at 127.0.0.1");
}

TEST(HttpServer, ReadsPipelinedRequestAfterResponseEndsWithoutOutput) {
  TestHttpServer server;
  const net::RawSocket client = server.Connect();
  ASSERT_TRUE(client.Write("HEAD /later HTTP/1.1\r\nHost: x\r\n\r\n" + kHealth));
  const std::shared_ptr<ResponseWriter> writer = server.Take().writer;
  writer->Begin({});
  EXPECT_EQ(ReadHttp(client, false).status, 200);
  writer->End();
  server.Advance({});
  server.Advance(HttpLimits{}.idle_time);
  EXPECT_EQ(ReadHttp(client).status, 200);
}

TEST(HttpServer, SendsContinueBeforeReadingBody) {
  TestHttpServer server;
  const net::RawSocket client = server.Connect();
  ASSERT_TRUE(client.Write(
      "POST / HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n"));
  EXPECT_EQ(ReadHttp(client).status, 100);
  ASSERT_TRUE(client.Write("{}"));
  EXPECT_EQ(ReadHttp(client).body, "POST / [{}] by '' at 127.0.0.1");
}

TEST(HttpServer, OmitsBodyForHeadRequest) {
  TestHttpServer server;
  const net::RawSocket client = server.Connect();
  ASSERT_TRUE(client.Write("HEAD / HTTP/1.1\r\nHost: x\r\n\r\n" + kHealth));
  const std::size_t length = std::string("HEAD / [] by '' at 127.0.0.1").size();
  EXPECT_NE(ReadHttp(client, false).head.find("Content-Length: " + std::to_string(length)),
            std::string::npos);
  EXPECT_EQ(ReadHttp(client).status, 200);
}

TEST(HttpServer, HonorsConnectionHeader) {
  TestHttpServer server;
  for (const char* request : {"GET / HTTP/1.0\r\n\r\n",
                              "GET / HTTP/1.1\r\nHost: x\r\nConnection: "
                              "close\r\n\r\n"}) {
    const net::RawSocket client = server.Connect();
    ASSERT_TRUE(client.Write(request));
    EXPECT_NE(ReadHttp(client).head.find("Connection: close"), std::string::npos);
    client.AwaitEnd();
  }
  const net::RawSocket client = server.Connect();
  for (int i = 0; i < 2; ++i) {
    ASSERT_TRUE(client.Write("GET / HTTP/1.0\r\nConnection: keep-alive\r\n\r\n"));
    EXPECT_NE(ReadHttp(client).head.find("Connection: keep-alive"), std::string::npos);
  }
}

TEST(HttpServer, ClosesConnectionAfterAmbiguousFraming) {
  TestHttpServer server;
  const net::RawSocket client = server.Connect();
  ASSERT_TRUE(
      client.Write("GET / HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n"
                   "Transfer-Encoding: chunked\r\n\r\n" +
                   kLater));
  EXPECT_EQ(ReadHttp(client).status, 400);
  client.AwaitEnd();
}

TEST(HttpServer, StreamsWhileTheClientReads) {
  TestHttpServer server({.stream_bytes_max = 10});
  const net::RawSocket client = server.Connect();
  ASSERT_TRUE(client.Write(kLater + kHealth));
  const std::shared_ptr<ResponseWriter> writer = server.Take().writer;
  writer->Begin({.body = "one"});
  EXPECT_NE(ReadHttp(client).head.find("Transfer-Encoding: chunked"), std::string::npos);
  EXPECT_EQ(ReadChunk(client), "one");
  writer->Write("two");
  EXPECT_EQ(ReadChunk(client), "two");
  writer->End();
  EXPECT_EQ(ReadChunk(client), "");
  EXPECT_EQ(ReadHttp(client).status, 200) << "the next request";
}

TEST(HttpServer, StreamsResponseLargerThanBuffers) {
  TestHttpServer server;
  const net::RawSocket client = server.Connect();
  ASSERT_TRUE(client.Write(kLater));
  const std::shared_ptr<ResponseWriter> writer = server.Take().writer;
  const std::string part(40'000, 'x');
  std::size_t left = 1'000 * part.size();
  const auto fill = [&] {
    for (; left > 0; left -= part.size()) {
      if (!writer->HasRoom()) {
        return;
      }
      writer->Write(part);
    }
    writer->End();
  };
  writer->Begin({});
  writer->Listen({.has_room_again = fill, .cancelled = {}});
  fill();
  EXPECT_EQ(ReadHttp(client).status, 200);
  std::size_t read = 0;
  for (std::string chunk = ReadChunk(client); !chunk.empty(); chunk = ReadChunk(client)) {
    read += chunk.size();
  }
  EXPECT_EQ(read, 1'000 * part.size());
}

TEST(HttpServer, StreamsToHttp10ClientsWithoutChunking) {
  TestHttpServer server;
  const net::RawSocket client = server.Connect();
  ASSERT_TRUE(client.Write("POST /later HTTP/1.0\r\n\r\n"));
  const std::shared_ptr<ResponseWriter> writer = server.Take().writer;
  writer->Begin({.body = "one"});
  writer->Write("two");
  writer->End();
  EXPECT_EQ(ReadHttp(client).head.find("chunked"), std::string::npos);
  EXPECT_EQ(client.Read(100), "onetwo");
}

TEST(HttpServer, CancelsStreamWhenClientDisconnects) {
  TestHttpServer server;
  Signal cancelled;
  auto client = std::make_unique<net::RawSocket>(server.Connect());
  ASSERT_TRUE(client->Write(kLater));
  const std::shared_ptr<ResponseWriter> writer = server.Take().writer;
  writer->Listen({.has_room_again = {}, .cancelled = [&] { cancelled.Set(); }});
  writer->Begin({});
  client.reset();
  cancelled.Await();
}

TEST(HttpServer, Returns500WhenWriterIsDropped) {
  TestHttpServer server;
  const net::RawSocket client = server.Connect();
  ASSERT_TRUE(client.Write(kLater));
  server.Take();
  EXPECT_EQ(ReadHttp(client).status, 500);
  client.AwaitEnd();
}

TEST(HttpServer, ASteadyButSlowReaderLosesTheOverdraftToAWaitingCall) {
  constexpr std::size_t kPartBytes = std::size_t{1} << 20;
  constexpr std::size_t kParts = 39;
  const ExpectedLimit limit(Limit::kSlowResponse);
  TestHttpServer server;
  const net::RawSocket client = server.Connect();
  const int buffer_bytes = 64 << 10;  // So that the server sees each read.
  ::setsockopt(client.descriptor(), SOL_SOCKET, SO_RCVBUF, &buffer_bytes, sizeof buffer_bytes);
  ASSERT_TRUE(client.Write(kLater));
  {
    const std::shared_ptr<ResponseWriter> writer = server.Take().writer;
    ResponseCharge admitted(writer->account());
    ASSERT_TRUE(admitted.TryGrowTo(kParts * kPartBytes));
    writer->Send({.body = std::string(kParts * kPartBytes, 'x')});
  }
  const auto other = std::make_shared<ResponseAccount>(
      server.budget, std::make_shared<net::LoopMailbox>(posix::Descriptor()));
  std::uint64_t ticket = 0;
  other->Await(server.budget.limit, ticket, [](const ResponseCharge&) {});
  for (std::size_t part = 0; part < kParts && server.budget.queue.has_waiters(); ++part) {
    client.Read(kPartBytes);
    server.Advance(ReadPace::kCheckInterval);
  }
}

TEST(HttpServer, CancelsStreamOfStalledReader) {
  const ExpectedLimit limit(Limit::kStalledClient);
  // More than the kernel buffers, so that only the client's reads count as progress.
  const HttpLimits limits{.send_bytes_min = std::size_t{4} << 20};
  Signal cancelled;
  TestHttpServer server(limits);
  const net::RawSocket client = server.Connect();
  ASSERT_TRUE(client.Write(kLater));
  const std::shared_ptr<ResponseWriter> writer = server.Take().writer;
  writer->Listen({.has_room_again = {}, .cancelled = [&] { cancelled.Set(); }});
  writer->Begin({.body = std::string(2 * limits.send_bytes_min, 'x')});
  EXPECT_EQ(ReadHttp(client).status, 200);
  server.Advance(limits.send_time - milliseconds(1));
  server.Advance({});
  EXPECT_FALSE(cancelled.is_set());
  server.Advance(milliseconds(1));
  cancelled.Await();
}

TEST(HttpServer, TimesOutSlowRequestsDespiteProgress) {
  const ExpectedLimit limit(Limit::kStalledClient);
  const HttpLimits limits;
  TestHttpServer server(limits);
  const net::RawSocket header = server.Connect();
  const net::RawSocket body = server.Connect();
  const net::RawSocket silent = server.Connect();
  ASSERT_TRUE(header.Write("GET / HTTP/1.1\r\n"));
  ASSERT_TRUE(body.Write("POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 99\r\n\r\n"));
  for (milliseconds passed{0}; passed < limits.header_time; passed += milliseconds(1'000)) {
    ASSERT_TRUE(header.Write("A"));
    server.Advance(milliseconds(1'000));
  }
  EXPECT_EQ(ReadHttp(header).status, 408);
  EXPECT_EQ(ReadHttp(silent).status, 0);
  ASSERT_TRUE(body.Write("x"));
  server.Advance(limits.body_time);
  EXPECT_EQ(ReadHttp(body).status, 408);
}

TEST(HttpServer, ClosesIdleConnections) {
  const HttpLimits limits;
  TestHttpServer server(limits);
  const net::RawSocket client = server.Connect();
  ASSERT_TRUE(client.Write(kHealth));
  EXPECT_EQ(ReadHttp(client).status, 200);
  server.Advance(limits.idle_time - milliseconds(1));
  ASSERT_TRUE(client.Write(kHealth));
  EXPECT_EQ(ReadHttp(client).status, 200);
  server.Advance(limits.idle_time);
  client.AwaitEnd();
}

TEST(HttpServer, RejectsOversizedRequests) {
  TestHttpServer server({.header_bytes_max = 100, .body_bytes_max = 10});
  const auto status = [&](const std::string& request) {
    const net::RawSocket client = server.Connect();
    EXPECT_TRUE(client.Write(request));
    const int got = ReadHttp(client).status;
    client.AwaitEnd();
    return got;
  };
  EXPECT_EQ(status("GET / HTTP/1.1\r\nA: " + std::string(100'000, 'x')), 431);
  EXPECT_EQ(status(Post("/", std::string(100'000, 'x'))), 413);
}

TEST(HttpServer, BodiesUseTheRequestBudgetUntilTheHandlerDropsThem) {
  const ExpectedLimit limit(Limit::kRequestMemory);
  TestHttpServer server;
  const std::string body(100'000, 'x');
  const auto status = [&](const std::string& sent) {
    const net::RawSocket client = server.Connect();
    EXPECT_TRUE(client.Write(Post("/", sent)));
    return ReadHttp(client).status;
  };
  const std::size_t used_by_grpc = server.budget.limit - 150'000;
  server.budget.used = used_by_grpc;
  std::optional<TestHttpServer::Asked> queued;
  {
    const net::RawSocket leaves = server.Connect();
    ASSERT_TRUE(leaves.Write(Post("/later", body)));
    queued = server.Take();
  }
  EXPECT_EQ(status(body), 503);
  EXPECT_EQ(queued->request.body, body);
  queued.reset();
  EXPECT_EQ(status(body), 200);
  server.Advance(milliseconds(0));
  EXPECT_EQ(server.budget.used, used_by_grpc);

  server.budget.used = server.budget.limit;
  EXPECT_EQ(status("small requests always fit"), 200);
}

TEST(HttpServer, IncompleteBodyUsesTheRequestBudgetUntilItTimesOut) {
  TestHttpServer server;
  const net::RawSocket client = server.Connect();
  ASSERT_TRUE(client.Write("POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\n\r\n123456789"));
  server.Advance(milliseconds(0));
  EXPECT_EQ(server.budget.used, 9U);
  server.Advance(HttpLimits{}.body_time);
  EXPECT_EQ(ReadHttp(client).status, 408);
  EXPECT_EQ(server.budget.used, 0U);
}

TEST(HttpServer, ServesMonitoringAtConnectionLimit) {
  TestHttpServer server({.connections_max = 3, .spare_connections = 2});
  std::vector<net::RawSocket> watches;
  std::vector<TestHttpServer::Asked> asked;
  for (int i = 0; i < 3; ++i) {
    watches.push_back(server.Connect());
    ASSERT_TRUE(watches.back().Write(kLater));
    asked.push_back(server.Take());
  }
  const net::RawSocket slow = server.Connect();
  const net::RawSocket silent = server.Connect();
  ASSERT_TRUE(slow.Write("GET"));
  for (int i = 0; i < 3; ++i) {
    const net::RawSocket monitor = server.Connect();
    ASSERT_TRUE(monitor.Write(kHealth));
    EXPECT_EQ(ReadHttp(monitor).status, 200);
  }
  const net::RawSocket client = server.Connect();
  ASSERT_TRUE(client.Write(kLater));
  EXPECT_EQ(ReadHttp(client).status, 503);
  asked[1].writer->Send({.body = "still there"});
  EXPECT_EQ(ReadHttp(watches[1]).body, "still there");
}

TEST(HttpServer, FinishesResponsesOnShutdown) {
  TestHttpServer server;
  const net::RawSocket idle = server.Connect();
  const net::RawSocket watch = server.Connect();
  const net::RawSocket late = server.Connect();
  ASSERT_TRUE(watch.Write(kLater));
  const std::shared_ptr<ResponseWriter> stream = server.Take().writer;
  stream->Begin({.body = "one"});
  stream->Listen({.has_room_again = {}, .cancelled = [&] { stream->End(); }});
  ASSERT_TRUE(late.Write(kLater));
  const std::shared_ptr<ResponseWriter> whole = server.Take().writer;
  whole->Listen({.has_room_again = {},
                 .cancelled = [&] { whole->Send({.body = std::string(100'000, 'x')}); }});
  server.Stop();
  idle.AwaitEnd();
  EXPECT_EQ(ReadHttp(watch).status, 200);
  EXPECT_EQ(ReadChunk(watch), "one");
  EXPECT_EQ(watch.Read(100), "0\r\n\r\n");
  EXPECT_EQ(ReadHttp(late).body.size(), 100'000u);
}

TEST(HttpServer, ShutdownAbandonsUnfinishedResponses) {
  TestHttpServer server({.stop_time = milliseconds(1)});
  const net::RawSocket client = server.Connect();
  ASSERT_TRUE(client.Write(kLater));
  const TestHttpServer::Asked asked = server.Take();
  server.Stop();
  client.AwaitEnd();
  asked.writer->Send({.body = "too late"});
}

}  // namespace
}  // namespace firn::rpc::http_server_test
