// SPDX-License-Identifier: Apache-2.0
//
// With auth enabled, a node signs a membership request instead of sending a password or token. The
// signature is valid for that request and cluster, for a few minutes. A member signs with its node
// key; a newcomer uses its peer certificate's key and attaches the chain. See
// docs/internals/services.md for the encoding. Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "cluster/member/node_keys.h"
#include "firn/result.h"
#include "net/tls/certified_signature.h"
#include "net/tls_credentials.h"
#include "replica/types/identity.h"

namespace google::protobuf {
class Message;
}  // namespace google::protobuf

namespace firn::cluster {

// Metadata key for a node proof, in requests and responses.
inline constexpr const char* kNodeProofMetadata = "firn-node-proof-bin";

// On whose behalf a node makes a request.
enum class ProofFor : std::uint8_t {
  kItself = 0,
  kAdministrator = 1,  // A member of 0.6.0 at level 0 passes an administrator's request on.
};

// The signer of a verified request.
class NodeProof {
 public:
  NodeProof(NodeId member, ProofFor purpose) : member_(member), for_(purpose) {}
  explicit NodeProof(std::shared_ptr<const x509_st> certificate)
      : certificate_(std::move(certificate)) {}

  bool is_for_administrator() const { return for_ == ProofFor::kAdministrator; }
  // Whether the signer is `member`, whose known address is `address` ("host:port").
  bool IsSignedBy(NodeId member, const std::string& address) const;
  // Whether the signer, member or not, holds a node certificate valid for `address`.
  bool HasCertificateFor(const std::string& address) const;
  // "node 3", "a node's certificate"
  std::string name() const;

 private:
  const NodeId member_;  // 0 if the certificate identifies the signer.
  const ProofFor for_ = ProofFor::kItself;
  const std::shared_ptr<const x509_st> certificate_;
};

// Signs for a node that is not in a cluster yet. Returns "" if it has no peer certificate.
Result<std::string> ProveWithCertificate(const net::TlsCredentials& peer_tls, std::uint64_t cluster,
                                         const google::protobuf::Message& request,
                                         const Clock& clock);

class NodeProofs {
 public:
  // Accepts the node certificates that the peer port accepts, and none if `peer_tls` has no CA.
  NodeProofs(NodeKeys& keys, const Identity& self, net::TlsCredentials peer_tls, const Clock& clock)
      : keys_(keys), identity_(self), peer_tls_(std::move(peer_tls)), clock_(clock) {}

  // Blocks and fails like NodeKeys::Sign.
  Result<std::string> Prove(const google::protobuf::Message& request, ProofFor purpose) const;
  // May block on disk I/O. Returns kInvalidArgument with the reason if the proof is invalid.
  Result<std::shared_ptr<const NodeProof>> Check(const google::protobuf::Message& request,
                                                 std::string_view proof) const;

  // Maximum clock skew between nodes, including transit time.
  static constexpr std::chrono::minutes kToleranceMax{5};

 private:
  NodeKeys& keys_;
  const Identity identity_;
  const net::TlsCredentials peer_tls_;
  const Clock& clock_;
};

}  // namespace firn::cluster
