// SPDX-License-Identifier: Apache-2.0
#include "rpc/connection_mux.h"

#include <gtest/gtest.h>
#include <sys/socket.h>

#include <array>
#include <future>
#include <string>

#include "env/thread_scheduler.h"

namespace firn::rpc::connection_mux_test {
namespace {

using enum ClientProtocol;

constexpr std::string_view kHttp2 = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

std::string BigEndian16(std::size_t value) {
  return {static_cast<char>(value >> 8), static_cast<char>(value)};
}

// A ClientHello that offers these protocols, as RFC 8446 and RFC 7301 lay it out.
std::string Hello(const std::string& protocols) {
  const std::string list = BigEndian16(protocols.size()) + protocols;
  const std::string extensions =
      BigEndian16(0) + BigEndian16(2) + "xx" +  // An unrelated extension.
      (protocols.empty() ? "" : BigEndian16(16) + BigEndian16(list.size()) + list);
  const std::string body = "\x03\x03" + std::string(32, 'r') + std::string(1, '\0') +
                           BigEndian16(2) + "\x13\x01" + "\x01" + std::string(1, '\0') +
                           BigEndian16(extensions.size()) + extensions;
  const std::string handshake = "\x01" + std::string(1, '\0') + BigEndian16(body.size()) + body;
  return "\x16\x03\x01" + BigEndian16(handshake.size()) + handshake;
}

TEST(ConnectionMux, DetectsGrpcByHttp2Preface) {
  EXPECT_EQ(ProtocolOf(kHttp2, false), kGrpc);
  EXPECT_EQ(ProtocolOf("POST /v3/kv/put HTTP/1.1\r\n", false), kHttp);
  EXPECT_EQ(ProtocolOf("PUT /v3 HTTP/1.1\r\n", false), kHttp);
  EXPECT_EQ(ProtocolOf("P", false), std::nullopt) << "either is possible";
  EXPECT_EQ(ProtocolOf("", false), std::nullopt);
}

TEST(ConnectionMux, DetectsProtocolByAlpnUnderTls) {
  const std::string grpc = Hello("\x02h2");
  EXPECT_EQ(ProtocolOf(grpc, true), kGrpc);
  EXPECT_EQ(ProtocolOf(Hello("\x08http/1.1"), true), kHttp);
  EXPECT_EQ(ProtocolOf(Hello("\x02h2\x08http/1.1"), true), kEither) << "as curl does";
  EXPECT_EQ(ProtocolOf("GET / HTTP/1.1", true), kEither) << "it must not wait for a hello";
  EXPECT_EQ(ProtocolOf(Hello(""), true), kHttp) << "as old clients do";
  for (std::size_t size = 0; size < grpc.size(); ++size) {
    EXPECT_EQ(ProtocolOf(grpc.substr(0, size), true), std::nullopt) << size;
  }
}

class ConnectionMuxTest : public testing::Test {
 protected:
  // Returns the client's end of a new connection.
  posix::Descriptor Connect() {
    std::array<int, 2> ends{};
    EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends.data()), 0);
    mux_.Add(std::make_shared<net::AcceptedSocket>(posix::Descriptor(ends[1])));
    loop_->PostAndWait([] {});
    return posix::Descriptor(ends[0]);
  }
  void Say(const posix::Descriptor& client, std::string_view words) {
    EXPECT_EQ(::send(client.get(), words.data(), words.size(), 0),
              static_cast<ssize_t>(words.size()));
    loop_->PostAndWait([] {});
  }

  const std::shared_ptr<Scheduler> scheduler_ = MakeThreadScheduler();
  ManualClock clock_;
  std::promise<std::string> grpc_;
  std::promise<std::string> http_;
  const std::unique_ptr<net::EventLoop> loop_ =
      net::EventLoop::Start("firn-test", *scheduler_, clock_).value();
  ConnectionMux mux_{{.loop = *loop_,
                      .take_grpc = [this](const auto&) { grpc_.set_value("gRPC"); },
                      .take_http = [this](const auto&) { http_.set_value("HTTP"); }}};
};

TEST_F(ConnectionMuxTest, RoutesConnectionsByProtocol) {
  const posix::Descriptor first = Connect();
  const posix::Descriptor second = Connect();
  Say(first, "P");
  Say(second, "P");
  Say(first, "RI");
  Say(second, "OST");
  EXPECT_EQ(grpc_.get_future().get(), "gRPC");
  EXPECT_EQ(http_.get_future().get(), "HTTP");
}

TEST_F(ConnectionMuxTest, ClosesUnidentifiedConnectionsAfterTimeout) {
  const posix::Descriptor client = Connect();
  Say(client, "PR");
  clock_.Advance(std::chrono::seconds(5));
  loop_->PostAndWait([] {});
  loop_->PostAndWait([] {});  // Waits for the previous round to finish.
  char byte = 0;
  EXPECT_LE(::recv(client.get(), &byte, 1, 0), 0);
  EXPECT_NE(errno, EAGAIN);
}

}  // namespace
}  // namespace firn::rpc::connection_mux_test
