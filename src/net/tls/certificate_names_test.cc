// SPDX-License-Identifier: Apache-2.0
#include "net/tls/certificate_names.h"

#include <gtest/gtest.h>
#include <openssl/x509v3.h>

#include "net/tls/certificates_testing.h"

namespace firn::net::certificate_names_test {
namespace {

TEST(Certificates, NameTheirNodeAndItsHosts) {
  const PemPair pem =
      IssueNodeCertificate(TestAuthority(), {12}, {"db.example.org", "10.0.0.7", "fd00::7"})
          .value();
  const openssl::Certificate certificate = ParseCertificate(pem.certificate);
  EXPECT_TRUE(NamesNode(*certificate, {12}, "elsewhere:1"));
  EXPECT_FALSE(NamesNode(*certificate, {1}, "db.example.org:1"));
  EXPECT_FALSE(NamesNode(*certificate, {123}, "db.example.org:1"));
  for (const char* host : {"localhost", "db.example.org"}) {
    EXPECT_EQ(X509_check_host(certificate.get(), host, 0, 0, nullptr), 1) << host;
  }
  for (const char* address : {"127.0.0.1", "::1", "10.0.0.7", "fd00::7"}) {
    EXPECT_EQ(X509_check_ip_asc(certificate.get(), address, 0), 1) << address;
  }
  EXPECT_NE(X509_check_host(certificate.get(), "example.org", 0, 0, nullptr), 1);
}

TEST(Certificates, MatchByHostWithoutNodeId) {
  const PemPair pem = IssueNodeCertificate(TestAuthority(), {}, {"db1", "fd00::7"}).value();
  const openssl::Certificate certificate = ParseCertificate(pem.certificate);
  for (const char* address : {"db1:7201", "[fd00::7]:7201", "127.0.0.1:1"}) {
    EXPECT_TRUE(NamesNode(*certificate, {1}, address)) << address;
    EXPECT_TRUE(NamesNode(*certificate, {9}, address)) << address;
  }
  for (const char* address : {"db2:7201", "10.0.0.1:7201", ":7201", ""}) {
    EXPECT_FALSE(NamesNode(*certificate, {1}, address)) << address;
  }
}

TEST(Certificates, WildcardMatchesAnyNodeOnAnyHost) {
  const PemPair pem = IssueNodeCertificate(TestAuthority(), kAnyNode, {"db1"}).value();
  EXPECT_TRUE(NamesNode(*ParseCertificate(pem.certificate), {1}, "db1:7201"));
  EXPECT_TRUE(NamesNode(*ParseCertificate(pem.certificate), {9}, "10.0.0.1:7201"));
}

TEST(Certificates, MatchNoNodeWithoutAlternativeNames) {
  EXPECT_FALSE(NamesNode(*ParseCertificate(TestAuthority().certificate), {1}, "localhost:1"));
}

}  // namespace

}  // namespace firn::net::certificate_names_test
