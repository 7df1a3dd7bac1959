// SPDX-License-Identifier: Apache-2.0
//
// An HTTP/1.1 server on loopback for tests, with a thread for each connection.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "env/posix_descriptor.h"

struct ssl_ctx_st;

namespace firn::s3 {

struct MockRequest {
  std::string method{};
  std::string target{};                          // As it was sent.
  std::map<std::string, std::string> headers{};  // By name in lower case.
  std::string body{};

  std::string Header(const std::string& name) const;
};

struct MockReply {
  enum class Delivery : std::uint8_t {
    kWhole,
    kCutShort,  // The connection closes before the last byte.
    kLost,      // It closes without an answer.
    kSilent,    // It stays open without an answer.
  };

  int status = 200;
  std::string body{};
  std::map<std::string, std::string> headers{};
  Delivery delivery = Delivery::kWhole;
};

class MockHttpServer {
 public:
  using Handler = std::function<MockReply(const MockRequest&)>;

  // Given a path, it speaks TLS and writes its self-signed certificate there.
  explicit MockHttpServer(Handler handler, const std::string& certificate_path = {});
  ~MockHttpServer();
  MockHttpServer(const MockHttpServer&) = delete;
  MockHttpServer& operator=(const MockHttpServer&) = delete;

  std::string Url(const std::string& host = "127.0.0.1") const;
  int connections() const { return accepted_; }

 private:
  void Accept();
  void Serve(int socket);

  const Handler handler_;
  std::shared_ptr<ssl_ctx_st> tls_;
  posix::Descriptor listener_;
  int port_ = 0;
  std::atomic<int> accepted_ = 0;
  std::vector<posix::Descriptor> sockets_;
  std::vector<std::jthread> threads_;
  std::jthread acceptor_;
};

}  // namespace firn::s3
