// SPDX-License-Identifier: Apache-2.0
#include "server/firn/member_authority.h"

#include <gtest/gtest.h>
#include <openssl/x509.h>

#include "net/tls/certificate_authority.h"
#include "net/tls/certified_signature.h"

namespace firn::server::member_authority_test {
namespace {

using Kind = MembershipRequest::Kind;

constexpr const char* kFirst = "00000000000000d1";
constexpr const char* kSecond = "00000000000000d2";
constexpr const char* kNew = "00000000000000d3";

class MemberAuthorityTest : public testing::Test {
 protected:
  MemberAuthorityTest() {
    Add({1}, {.directory = kFirst, .peer_address = "db1:7201", .client_address = "db1:7101"});
    Add({2}, {.directory = kSecond, .peer_address = "db2:7201", .client_address = "db2:7101"});
  }

  // Returns a proof backed by a certificate for the given hosts or node.
  static cluster::NodeProof Certified(NodeId node, const std::vector<std::string>& hosts) {
    const net::PemPair authority = net::MakeCertificateAuthority("test").value();
    const net::PemPair pair = net::IssueNodeCertificate(authority, node, hosts).value();
    return cluster::NodeProof(
        net::CheckSignature(authority.certificate, net::SignWithCertificate(pair, "").value(), "")
            .value());
  }
  bool MayAdd(const cluster::NodeProof& proof, const std::string& directory,
              const std::string& host) const {
    return !CheckAuthority({.kind = Kind::kAdd,
                            .node = {},
                            .member = {.directory = directory,
                                       .peer_address = host + ":7201",
                                       .client_address = host + ":7101"}},
                           proof, members_);
  }
  bool May(Kind kind, NodeId node, const cluster::NodeProof& proof, NodeId replaces = {}) const {
    return !CheckAuthority({.kind = kind, .node = node, .member = {}, .replaces = replaces}, proof,
                           members_);
  }

 private:
  void Add(NodeId id, const Member& member) {
    MemberStatus& status = members_.emplace_back();
    status.id = id;
    status.member = member;
  }
  std::vector<MemberStatus> members_;
};

TEST_F(MemberAuthorityTest, MemberMayMoveOnlyItself) {
  const cluster::NodeProof second({2}, cluster::ProofFor::kItself);
  EXPECT_TRUE(MayAdd(second, kSecond, "db9"));
  EXPECT_FALSE(MayAdd(second, kFirst, "db9"));
  EXPECT_TRUE(MayAdd(second, kFirst, "db1")) << "nothing changes";
  EXPECT_FALSE(MayAdd(second, kNew, "db3")) << "newcomers speak for themselves";
  EXPECT_FALSE(MayAdd(second, kNew, "db1"));
}

TEST_F(MemberAuthorityTest, MemberMayPromoteOnlyItselfAndCannotRemove) {
  const cluster::NodeProof second({2}, cluster::ProofFor::kItself);
  EXPECT_TRUE(May(Kind::kPromote, {2}, second));
  EXPECT_FALSE(May(Kind::kPromote, {1}, second));
  EXPECT_FALSE(May(Kind::kPromote, {2}, second, {1}));
  EXPECT_FALSE(May(Kind::kRemove, {1}, second));
  EXPECT_FALSE(May(Kind::kRemove, {2}, second));
}

TEST_F(MemberAuthorityTest, CertificateAuthorizesOnlyNamedNode) {
  const cluster::NodeProof third = Certified({3}, {});
  EXPECT_TRUE(MayAdd(third, kNew, "db3"));
  EXPECT_FALSE(MayAdd(third, kNew, "db2")) << "there is somebody";
  EXPECT_FALSE(MayAdd(third, kSecond, "db3")) << "it is another's directory";
  const cluster::NodeProof second = Certified({2}, {});
  EXPECT_TRUE(MayAdd(second, kNew, "db2")) << "its disk was lost";
  EXPECT_TRUE(MayAdd(second, kSecond, "db9"));
  EXPECT_FALSE(May(Kind::kRemove, {1}, second));
}

}  // namespace
}  // namespace firn::server::member_authority_test
