// SPDX-License-Identifier: Apache-2.0
#include "server/services/node_proof.h"

#include <openssl/x509.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "env/posix_file_system.h"
#include "rpc/tls/certificates.h"

namespace firn::server {
namespace {

using google::protobuf::Message;
using std::chrono::milliseconds;

// For signatures of this kind alone.
constexpr std::string_view kContext = "firn change of members";

enum class Signer : std::uint8_t { kMember = 1, kCertificate = 2 };

// What is signed beside the cluster: who asks for what, when, and in whose name.
struct Statement {
  Signer signer{};
  ProofFor purpose{};
  std::uint64_t signed_at = 0;  // Milliseconds since 1970.
};

std::string Encode(const Statement& statement) {
  std::string bytes;
  PutLittle(bytes, static_cast<std::uint8_t>(statement.signer));
  PutLittle(bytes, static_cast<std::uint8_t>(statement.purpose));
  PutLittle(bytes, statement.signed_at);
  return bytes;
}

// The request's type stands for the method.
std::string SignedBytes(const Statement& statement, const Message& request) {
  std::string bytes = Encode(statement);
  PutString(bytes, request.GetTypeName());
  PutString(bytes, request.SerializeAsString());
  return bytes;
}

// A member's key signs the cluster by itself.
std::string WithCluster(std::uint64_t cluster, const std::string& signed_bytes) {
  std::string bytes(kContext);
  PutLittle(bytes, cluster);
  return bytes + signed_bytes;
}

Error Unfit(const std::string& why) { return {ErrorCode::kInvalidArgument, why}; }

Result<Statement> DecodeStatement(Decoder& in) {
  const auto signer = in.Little<std::uint8_t>();
  const auto purpose = in.Little<std::uint8_t>();
  const auto signed_at = in.Little<std::uint64_t>();
  if (!in.ok() || (signer != 1 && signer != 2) || purpose > 1) {
    return Unfit("the node's proof cannot be read");
  }
  return Statement{.signer = static_cast<Signer>(signer),
                   .purpose = static_cast<ProofFor>(purpose),
                   .signed_at = signed_at};
}

Result<void> CheckTime(std::uint64_t signed_at, const Clock& clock) {
  const auto now = static_cast<std::uint64_t>(clock.UnixNow().count());
  const std::uint64_t apart = std::max(now, signed_at) - std::min(now, signed_at);
  constexpr auto kMax = static_cast<std::uint64_t>(milliseconds(NodeProofs::kToleranceMax).count());
  if (apart > kMax) {
    return Unfit("the node's proof was made " + std::to_string(apart / 1'000) + " s " +
                 (now > signed_at ? "ago" : "from now") +
                 " by the clock here: set the clocks of both machines");
  }
  return {};
}

}  // namespace

bool NodeProof::IsOf(NodeId member, const std::string& address) const {
  return certificate_ == nullptr ? member == member_ : NamesNode(*certificate_, member, address);
}

bool NodeProof::IsOfNewcomer(const std::string& address) const {
  return certificate_ != nullptr && IsOfNode(*certificate_, address);
}

std::string NodeProof::name() const {
  return certificate_ == nullptr ? "node " + std::to_string(member_.value) : "a node's certificate";
}

Result<std::string> ProveAsNewcomer(const TlsFiles& peer_tls, std::uint64_t cluster,
                                    const Message& request, const Clock& clock) {
  if (!peer_tls.is_on()) {
    return std::string();
  }
  PemPair signer;
  FIRN_TRY_ASSIGN(signer.certificate, ReadWholeFile(*PosixFileSystem(), peer_tls.certificate));
  FIRN_TRY_ASSIGN(signer.key, ReadWholeFile(*PosixFileSystem(), peer_tls.key));
  const Statement statement{.signer = Signer::kCertificate,
                            .purpose = ProofFor::kItself,
                            .signed_at = static_cast<std::uint64_t>(clock.UnixNow().count())};
  FIRN_TRY_ASSIGN(
      const CertifiedSignature made,
      SignWithCertificate(signer, WithCluster(cluster, SignedBytes(statement, request))));
  std::string proof = Encode(statement);
  PutString(proof, made.signature);
  for (const std::string& certificate : made.chain) {
    PutString(proof, certificate);
  }
  return proof;
}

Result<std::string> NodeProofs::Prove(const Message& request, ProofFor purpose) const {
  const Statement statement{
      .signer = Signer::kMember,
      .purpose = purpose,
      .signed_at = static_cast<std::uint64_t>(setup_.clock.UnixNow().count())};
  FIRN_TRY_ASSIGN(const std::string signature,
                  setup_.keys.Sign(kContext, SignedBytes(statement, request)));
  std::string proof = Encode(statement);
  PutString(proof, signature);
  PutLittle(proof, setup_.identity.node.value);
  return proof;
}

Result<std::shared_ptr<const NodeProof>> NodeProofs::Check(const Message& request,
                                                           std::string_view proof) const {
  Decoder in(proof);
  FIRN_TRY_ASSIGN(const Statement statement, DecodeStatement(in));
  FIRN_TRY(CheckTime(statement.signed_at, setup_.clock));
  const std::string signature(in.String());
  const std::string signed_bytes = SignedBytes(statement, request);
  if (statement.signer == Signer::kMember) {
    const NodeId member{in.Little<std::uint64_t>()};
    FIRN_TRY_ASSIGN(const bool is_right,
                    setup_.keys.Verify(member, kContext, signed_bytes, signature));
    if (!in.ok() || !is_right) {
      return Unfit("node " + std::to_string(member.value) + " has not signed this request");
    }
    return std::make_shared<const NodeProof>(member, statement.purpose);
  }
  if (setup_.peer_authority.empty() || statement.purpose != ProofFor::kItself) {
    return Unfit("nodes have no certificates here, and so none to join with");
  }
  CertifiedSignature made{.chain = {}, .signature = signature};
  while (in.ok() && !in.done()) {
    made.chain.emplace_back(in.String());
  }
  FIRN_TRY_ASSIGN(const std::string authorities,
                  ReadWholeFile(*PosixFileSystem(), setup_.peer_authority));
  FIRN_TRY_ASSIGN(
      std::shared_ptr<const x509_st> signer,
      CheckSignature(authorities, made, WithCluster(setup_.identity.cluster, signed_bytes)));
  return std::make_shared<const NodeProof>(std::move(signer));
}

}  // namespace firn::server
