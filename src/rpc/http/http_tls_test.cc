// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <string>

#include "env/testing/temporary_directory.h"
#include "net/tls/certificates_testing.h"
#include "rpc/http/http_testing.h"

namespace firn::rpc::http_tls_test {
namespace {

const std::string kRequest = "GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n";

class HttpTlsTest : public testing::Test {
 protected:
  void SetUp() override {
    net::WritePem(directory_ / "ca", net::TestAuthority()).value();
    net::WritePem(directory_ / "node",
                  net::IssueNodeCertificate(net::TestAuthority(), {}, {}).value())
        .value();
    for (const char* name : {"ann", "root"}) {
      net::WritePem(directory_ / name,
                    net::IssueClientCertificate(net::TestAuthority(), name).value())
          .value();
    }
    const net::PemPair other = net::MakeCertificateAuthority("other").value();
    net::WritePem(directory_ / "stranger", net::IssueClientCertificate(other, "root").value())
        .value();
  }
  net::TlsFiles Files() const {
    return {.certificate = directory_ / "node.pem",
            .key = directory_ / "node.key",
            .authority = directory_ / "ca.pem"};
  }

  // Returns the response body, or "" if TLS fails. `name` selects a client certificate.
  std::string Ask(TestHttpServer& server, const std::string& name = "",
                  const std::string& protocols = "") {
    net::TlsFiles own;
    if (!name.empty()) {
      own = {.certificate = directory_ / (name + ".pem"), .key = directory_ / (name + ".key")};
    }
    net::RawTls client(server.Connect(), own, protocols);
    if (!client.is_connected() || !client.Write(kRequest)) {
      return "";
    }
    serial_ = client.ServerSerial();
    const std::string answer = client.Read(4096);
    return answer.substr(std::min(answer.size(), answer.find("\r\n\r\n") + 4));
  }

  const TemporaryDirectory directory_;
  std::string serial_;  // From the server's most recent certificate.
};

TEST_F(HttpTlsTest, IdentifiesClientsByCertificate) {
  TestHttpServer server({}, Files(), net::ClientCertificates::kOptional);
  EXPECT_EQ(Ask(server, "ann"), "GET / [] by 'ann' at 127.0.0.1");
  EXPECT_EQ(Ask(server), "GET / [] by '' at 127.0.0.1");
  EXPECT_EQ(Ask(server, "stranger"), "");
}

TEST_F(HttpTlsTest, RequiresClientCertificateWhenConfigured) {
  TestHttpServer strict({}, Files(), net::ClientCertificates::kRequired);
  EXPECT_EQ(Ask(strict, "root"), "GET / [] by 'root' at 127.0.0.1");
  EXPECT_EQ(Ask(strict), "");
  TestHttpServer lenient({}, Files(), net::ClientCertificates::kIgnored);
  EXPECT_EQ(Ask(lenient, "stranger"), "GET / [] by '' at 127.0.0.1");
}

TEST_F(HttpTlsTest, NegotiatesOnlyHttp11) {
  TestHttpServer server({}, Files());
  EXPECT_NE(Ask(server, "", "\x02h2\x08http/1.1"), "");
  EXPECT_EQ(Ask(server, "", "\x02h2"), "");
}

TEST_F(HttpTlsTest, ReloadsReplacedCertificate) {
  TestHttpServer server({}, Files());
  EXPECT_NE(Ask(server), "");
  const std::string first = serial_;
  std::filesystem::remove(directory_ / "node.pem");
  EXPECT_NE(Ask(server), "") << "while it is replaced";
  EXPECT_EQ(serial_, first);
  std::filesystem::remove(directory_ / "node.key");
  net::WritePem(directory_ / "node",
                net::IssueNodeCertificate(net::TestAuthority(), {}, {}).value())
      .value();
  EXPECT_NE(Ask(server), "");
  EXPECT_NE(serial_, first);
}

}  // namespace
}  // namespace firn::rpc::http_tls_test
