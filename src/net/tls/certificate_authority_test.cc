// SPDX-License-Identifier: Apache-2.0
#include "net/tls/certificate_authority.h"

#include <gtest/gtest.h>
#include <openssl/x509_vfy.h>
#include <openssl/x509v3.h>

#include <memory>

#include "net/tls/certificates_testing.h"

namespace firn::net::certificate_authority_test {
namespace {

// "ok", or why OpenSSL does not trust it.
std::string Verify(const PemPair& authority, const PemPair& pair, int purpose) {
  const openssl::Certificate root = ParseCertificate(authority.certificate);
  const openssl::Certificate leaf = ParseCertificate(pair.certificate);
  const std::unique_ptr<X509_STORE, decltype(&X509_STORE_free)> store(X509_STORE_new(),
                                                                      &X509_STORE_free);
  X509_STORE_add_cert(store.get(), root.get());
  X509_STORE_set_purpose(store.get(), purpose);
  const std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)> context(
      X509_STORE_CTX_new(), &X509_STORE_CTX_free);
  X509_STORE_CTX_init(context.get(), store.get(), leaf.get(), nullptr);
  X509_verify_cert(context.get());
  return X509_verify_cert_error_string(X509_STORE_CTX_get_error(context.get()));
}

TEST(Certificates, NodeCertificateAuthenticatesServerAndClient) {
  const PemPair node = IssueNodeCertificate(TestAuthority(), {3}, {}).value();
  EXPECT_EQ(Verify(TestAuthority(), node, X509_PURPOSE_SSL_SERVER), "ok");
  EXPECT_EQ(Verify(TestAuthority(), node, X509_PURPOSE_SSL_CLIENT), "ok");
}

TEST(Certificates, ClientCertificateCannotAuthenticateServer) {
  const PemPair client = IssueClientCertificate(TestAuthority(), "shell").value();
  EXPECT_EQ(Verify(TestAuthority(), client, X509_PURPOSE_SSL_CLIENT), "ok");
  EXPECT_NE(Verify(TestAuthority(), client, X509_PURPOSE_SSL_SERVER), "ok");
}

TEST(Certificates, AreUntrustedIfSignedByAnotherAuthority) {
  const PemPair other = MakeCertificateAuthority("firn test authority").value();
  const PemPair node = IssueNodeCertificate(other, {3}, {}).value();
  EXPECT_NE(Verify(TestAuthority(), node, X509_PURPOSE_SSL_SERVER), "ok");
}

TEST(Certificates, CannotSignOthers) {
  const PemPair node = IssueNodeCertificate(TestAuthority(), {3}, {}).value();
  const PemPair forged = IssueNodeCertificate(node, {4}, {}).value();
  EXPECT_NE(Verify(node, forged, X509_PURPOSE_SSL_SERVER), "ok");
}

TEST(Certificates, ExpireWhenTheyShould) {
  const PemPair node =
      IssueNodeCertificate(TestAuthority(), {3}, {}, {.hours = std::chrono::hours(0)}).value();
  EXPECT_EQ(Verify(TestAuthority(), node, X509_PURPOSE_SSL_SERVER), "certificate has expired");
}

TEST(Certificates, RefuseHostsThatWouldSmuggleInNames) {
  for (const std::string host : {"", "a,URI:firn:node:1", "a b", "a\n", "*", "1.2.3.4/8"}) {
    EXPECT_EQ(IssueNodeCertificate(TestAuthority(), {1}, {host}).error().code,
              ErrorCode::kInvalidArgument)
        << host;
  }
}

TEST(Certificates, NeedAnAuthorityWithItsKey) {
  const PemPair other = MakeCertificateAuthority("other").value();
  for (const PemPair& broken : {PemPair{}, PemPair{TestAuthority().certificate, other.key},
                                PemPair{"-----BEGIN CERTIFICATE-----\n", TestAuthority().key}}) {
    EXPECT_EQ(IssueClientCertificate(broken, "x").error().code, ErrorCode::kInvalidArgument);
  }
}

}  // namespace

}  // namespace firn::net::certificate_authority_test
