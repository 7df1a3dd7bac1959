// SPDX-License-Identifier: Apache-2.0
#include "client/http2/host_check.h"

#include <gtest/gtest.h>

#include "net/tls/openssl.h"

namespace firn::client::http2::host_check_test {
namespace {

bool Names(const char* common_name, const char* alternatives, const std::string& host) {
  const net::openssl::Certificate certificate(X509_new());
  X509_NAME_add_entry_by_txt(X509_get_subject_name(certificate.get()), "CN", MBSTRING_ASC,
                             net::openssl::Bytes(common_name), -1, -1, 0);
  if (alternatives != nullptr) {
    X509_EXTENSION* names =
        X509V3_EXT_conf_nid(nullptr, nullptr, NID_subject_alt_name, alternatives);
    X509_add_ext(certificate.get(), names, -1);
    X509_EXTENSION_free(names);
  }
  return CertificateNamesHost(*certificate, host);
}

TEST(HostCheck, UsesTheCommonNameOnlyWithoutAlternativeNames) {
  EXPECT_TRUE(Names("db", nullptr, "DB."));
  EXPECT_FALSE(Names("db", nullptr, "db2"));
  EXPECT_FALSE(Names("db", "IP:127.0.0.1", "db"));
  EXPECT_FALSE(Names("127.0.0.1", nullptr, "127.0.0.1"));
}

TEST(HostCheck, AWildcardCoversOneLabel) {
  EXPECT_TRUE(Names("x", "DNS:y,DNS:*.a.test", "db_1.a.test"));
  for (const char* host : {"a.test", ".a.test", "c.b.a.test", "b.a.test.c", "127.0.0.1"}) {
    EXPECT_FALSE(Names("x", "DNS:*.a.test,DNS:*.test,DNS:*.0.0.1,DNS:*", host)) << host;
  }
}

TEST(HostCheck, ComparesAddresses) {
  EXPECT_TRUE(Names("x", "IP:::1", "0::1"));
  EXPECT_TRUE(Names("x", "DNS:127.0.0.1", "127.0.0.1"));
  EXPECT_FALSE(Names("x", "IP:127.0.0.1", "127.0.0.2"));
}

}  // namespace
}  // namespace firn::client::http2::host_check_test
