// SPDX-License-Identifier: Apache-2.0
#include "net/tls/certified_signature.h"

#include <gtest/gtest.h>

#include "net/tls/certificate_names.h"
#include "net/tls/certificates_testing.h"

namespace firn::net::certified_signature_test {
namespace {

TEST(CertifiedSignature, IdentifiesTheSigner) {
  const PemPair node = IssueNodeCertificate(TestAuthority(), {3}, {}).value();
  const CertifiedSignature made = SignWithCertificate(node, "let me in").value();
  const auto signer = CheckSignature(TestAuthority().certificate, made, "let me in").value();
  EXPECT_TRUE(NamesNode(*signer, {3}, "elsewhere:1"));
  EXPECT_FALSE(NamesNode(*signer, {4}, "elsewhere:1"));
}

TEST(CertifiedSignature, IsValidOnlyForItsMessageAndAuthority) {
  const PemPair node = IssueNodeCertificate(TestAuthority(), {3}, {}).value();
  CertifiedSignature made = SignWithCertificate(node, "let me in").value();
  EXPECT_FALSE(CheckSignature(TestAuthority().certificate, made, "let me out"));
  const PemPair other = MakeCertificateAuthority("somebody else").value();
  EXPECT_FALSE(CheckSignature(other.certificate, made, "let me in"));
  EXPECT_FALSE(CheckSignature("", made, "let me in"));
  const PemPair foreign = IssueNodeCertificate(other, {3}, {}).value();
  const CertifiedSignature by_foreign = SignWithCertificate(foreign, "let me in").value();
  EXPECT_FALSE(CheckSignature(TestAuthority().certificate, by_foreign, "let me in"));
  made.signature = by_foreign.signature;
  EXPECT_FALSE(CheckSignature(TestAuthority().certificate, made, "let me in"));
}

TEST(CertifiedSignature, NeedsTheUsagesOfAMemberExceptUnderTheRulesOfEtcd) {
  const PemPair client = IssueClientCertificate(TestAuthority(), "app").value();
  const CertifiedSignature made = SignWithCertificate(client, "text").value();
  const std::string authority = TestAuthority().certificate;
  EXPECT_FALSE(CheckSignature(authority, made, "text"));
  EXPECT_TRUE(CheckSignature(authority, made, "text", {.rules = CertificateRules::kEtcd}));
}

TEST(CertifiedSignature, IsNotInvalidIfTheVerifierLacksItsFiles) {
  const CertifiedSignature made =
      SignWithCertificate(IssueNodeCertificate(TestAuthority(), {3}, {}).value(), "text").value();
  const std::string authority = TestAuthority().certificate;
  EXPECT_EQ(CheckSignature("", made, "text").error().code, ErrorCode::kUnavailable);
  const std::string truncated = authority + authority.substr(0, authority.size() / 2);
  EXPECT_EQ(CheckSignature(truncated, made, "other").error().code, ErrorCode::kUnavailable);
  EXPECT_TRUE(CheckSignature("# Before\n" + authority + "\n# After", made, "text"));
  EXPECT_EQ(CheckSignature(authority, made, "text", {.crl = "missing.crl"}).error().code,
            ErrorCode::kUnavailable);
  EXPECT_EQ(CheckSignature(authority, made, "other").error().code, ErrorCode::kInvalidArgument);
}

TEST(CertifiedSignature, GarbageIsRefused) {
  const CertifiedSignature made =
      SignWithCertificate(IssueNodeCertificate(TestAuthority(), {3}, {}).value(), "text").value();
  for (const std::vector<std::string>& chain : {std::vector<std::string>{},
                                                {""},
                                                {"garbage"},
                                                std::vector<std::string>(9, made.chain[0])}) {
    EXPECT_FALSE(CheckSignature(TestAuthority().certificate,
                                {.chain = chain, .signature = made.signature}, "text"));
  }
  EXPECT_FALSE(SignWithCertificate({.certificate = "no", .key = "PEM"}, "text"));
}

}  // namespace
}  // namespace firn::net::certified_signature_test
